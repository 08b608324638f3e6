package corrosion_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
)

func TestFollowTakesSchemaRowsAndChanges(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.agent.Exec("CREATE TABLE scratch (id INTEGER PRIMARY KEY)")
	m.agent.Exec(`INSERT INTO hosts VALUES ('a', 'iad', '{"label": "x"}', '2026-03-01 10:00:00'), ('b', 'iad', '{}', 1706842979630)`)
	f := m.follow().says("create table hosts", "hosts: 2 rows in Corrosion; wrote 2", "ports: 0 rows", "scratch: skipped")
	m.nodeHas("SELECT group_concat(quote(seen) || quote(label)) FROM hosts", "'2026-03-01 10:00:00''x',1706842979630NULL")
	m.nodeHas("SELECT count(*) FROM sqlite_schema WHERE name = 'hosts_region' OR name LIKE '%crsql%' OR name = 'scratch'", "1")
	for _, step := range [][2]string{
		{"INSERT INTO hosts (id, region) VALUES ('c', 'ams')", "a:iad b:iad c:ams"},
		{"UPDATE hosts SET region = 'fra' WHERE id = 'a'", "a:fra b:iad c:ams"},
		{"UPDATE hosts SET id = 'd' WHERE id = 'b'", "a:fra c:ams d:iad"},
		{"DELETE FROM hosts", ""},
	} {
		m.agent.Exec(step[0])
		m.nodeHas(hostList, step[1])
	}
	m.agent.Exec("INSERT INTO ports VALUES (x'00ff', 1, 2.0)")
	m.nodeHas("SELECT quote(host) || quote(v) FROM ports", "X'00FF'2.0")
	f.stop()
	f.says("hosts: followed changes; wrote 3 and")
}

func TestFollowGoesOnAfterRestartsOfEitherSideAndItself(t *testing.T) {
	t.Parallel()
	for name, direction := range map[string]option{"from": forward, "to": back} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := startMove(t, corrosionSchema)
			m.addHosts(2)
			m.once().ends(0)
			write, arrives := func(sql string) { m.agent.Exec(sql) }, m.nodeHas
			if name == "to" {
				write, arrives = m.node.Exec, m.agentHas
			}
			f := m.follow(direction, tables("hosts")).says("wrote 0 and deleted 0")
			for i, forget := range []func(){func() {}, m.agent.Forget} {
				m.agent.Stop()
				write(fmt.Sprintf("UPDATE hosts SET region = 'r%d' WHERE id = 'h1'", i))
				forget()
				m.agent.Resume()
				arrives(hostList, fmt.Sprintf("h1:r%d h2:iad", i))
			}
			m.node.Stop()
			if name == "from" {
				write("DELETE FROM hosts WHERE id = 'h2'")
			}
			f.says("again")
			m.node.Start()
			write("DELETE FROM hosts WHERE id = 'h2'")
			arrives(hostList, "h1:r1")
			write("INSERT INTO hosts (id) VALUES ('h3'), ('h4')")
			arrives(hostList, "h1:r1 h3: h4:")

			f.stop()
			write("DELETE FROM hosts WHERE id = 'h3'")
			m.follow(direction, tables("hosts")).says("wrote 0 and deleted 1")
			arrives(hostList, "h1:r1 h4:")
		})
	}
}

func TestFollowRepairsWhatTheStreamMisses(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.addHosts(2)
	f := m.follow(tables("hosts"), often).says("wrote 2")
	m.agent.Miss(true)
	m.agent.Exec("UPDATE hosts SET region = 'ams' WHERE id = 'h1'")
	m.agent.Exec("DELETE FROM hosts WHERE id = 'h2'")
	m.nodeHas(hostList, "h1:ams")
	f.stop()
	// The subscription still has the old rows, and sends them to the next follower.
	m.follow(tables("hosts")).says("1 rows in Corrosion; wrote 0 and deleted 0")
}

func TestFollowReplacesASilentStream(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	f := m.follow(tables("hosts"), often).says("0 rows")
	fleettest.Eventually(t, "a stream", func() bool { return m.agent.Streams() == 1 })
	m.agent.Silence()
	fleettest.Eventually(t, "a new stream", func() bool {
		m.agent.Exec("INSERT INTO hosts (id) VALUES (hex(randomblob(8)))")
		return m.agent.Streams() > 1
	})
	f.says("reported nothing although rows changed")
}

func TestEveryValueGoesToFirebreakAndBackExactly(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	values := []any{
		nil, 0, int64(9007199254740993), int64(math.MinInt64), int64(math.MaxInt64),
		2.0, 0.1, math.Copysign(0, -1), 1e18, 1e300, math.MaxFloat64, math.SmallestNonzeroFloat64, math.Inf(1), math.Inf(-1),
		"", "007", "Inf", "[1,2]", `{"k":1}`, "é\x00\n\"\\☃𝄞", []byte{}, []byte{0, 1, 255}, make([]byte, 60<<10),
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		values = append(values, math.Ldexp(random.NormFloat64(), random.IntN(2000)-1000), 1.7e9+random.Float64())
	}
	for i, v := range values {
		m.agent.Exec("INSERT INTO ports VALUES (?, ?, ?)", record.Of(make([]byte, i%3)), record.Int(math.MaxInt64-int64(i)), record.Of(v))
	}
	const all = "SELECT * FROM ports ORDER BY 2"
	want := m.agent.Rows(all)
	m.once().ends(0, fmt.Sprintf("wrote %d ", len(values)))
	m.nodeHas("SELECT count(*) FROM ports WHERE typeof(v) = 'real' AND abs(v) = 9e999", "2")
	m.agent.NewDisk()
	m.once(back, overwrite, allowShrink, tables("ports")).ends(0)
	if diff := cmp.Diff(want, m.agent.Rows(all)); diff != "" {
		t.Errorf("(-before +after):\n%s", diff)
	}
	before := m.agent.Transactions()
	if m.once(back, tables("ports")).ends(0); m.agent.Transactions() != before {
		t.Error("a second run has written again")
	}
}

func TestRefusedRowsAreNamedAndStopNoOthers(t *testing.T) {
	t.Parallel()
	m := startMove(t, `CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY, v TEXT CHECK (v <> 'no'));
		CREATE TABLE mine (worker TEXT NOT NULL, id TEXT NOT NULL, v TEXT, PRIMARY KEY (id, worker))`)
	m.agent.Exec("INSERT INTO notes VALUES ('a', '1'), ('big', printf('%.70000c', 'x')), ('c', '3')")
	m.agent.Exec("INSERT INTO mine VALUES ('w1', 'a', ''), ('w2', 'b', '')")
	m.once().ends(1, "refuses the row id=big", "wrote 2 and deleted 0 in Firebreak; 1 refused", "id=b, worker=w2", "--where for that worker's rows", " 2 rows were refused")
	f := m.follow(where("mine: worker = 'w1'")).says("id=big", "mine: 1 rows")
	m.agent.Exec("UPDATE notes SET v = '2' WHERE id = 'big'")
	m.nodeHas("SELECT group_concat(v) FROM notes", "1,2,3")
	if f.stop(); strings.Contains(f.text(), "w2") {
		t.Errorf("with the filter:\n%s", f.text())
	}

	m.agent.Migrate("CREATE TRIGGER veto BEFORE INSERT ON notes WHEN new.id = 'e' BEGIN SELECT raise(ABORT, 'vetoed'); END")
	m.node.Exec("INSERT INTO notes VALUES ('d', CAST(x'ff' AS TEXT)), ('e', '5'), ('f', '6')")
	m.once(back, tables("notes")).ends(1, "id=d: it has text that is not UTF-8", "id=e: vetoed", "wrote 1 ")
	m.node.Exec("UPDATE notes SET v = CAST(v AS BLOB) WHERE id = 'd'")
	m.once(back, tables("notes")).ends(1, "wrote 1 and deleted 0 in Corrosion; 1 refused")
}

func TestAgentOnANewDiskDoesNotWipeTheRegion(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.addHosts(200)
	m.agent.Exec("INSERT INTO ports VALUES (x'01', 1, 1)")
	f := m.follow(often).says("wrote 200", "wrote 1 ")
	m.agent.Stop()
	m.agent.NewDisk()
	m.agent.Resume()
	f.says("hosts: the agent is missing transactions", "ports: the agent is missing transactions", "--once --allow-shrink")
	m.addHosts(150)
	m.agent.Exec("UPDATE hosts SET region = 'old'")
	m.once().ends(1, "the agent is missing transactions")
	f.stop()
	m.nodeHas(hostCount+" WHERE region = 'iad'", "200")
	m.once(allowShrink).ends(0)
	m.nodeHas(hostCount, "150")
	m.once().ends(0)
}

func TestTextThatIsNotUTF8IsCopied(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.addHosts(2)
	m.agent.Exec("INSERT INTO hosts (id, region) VALUES ('bad', CAST(x'ff00fe' AS TEXT))")
	m.agent.Exec("INSERT INTO ports VALUES (CAST(x'ff' AS TEXT), 1, '')")
	m.once().ends(0, "hosts: 3 rows in Corrosion; wrote 3", "ports: 1 rows in Corrosion; wrote 1")
	m.nodeHas("SELECT typeof(region) || hex(region) || hex(host) || quote(v) FROM hosts, ports WHERE id = 'bad'", "textFF00FEFF''")
	m.compare().ends(0)
	m.follow(tables("hosts")).says("3 rows")
	m.agent.Exec("DELETE FROM hosts WHERE id = 'h1'")
	m.nodeHas(hostCount, "2")
	m.node.Exec("UPDATE hosts SET region = 'good' WHERE id = 'bad'")
	m.once(back).ends(0)
	m.agentHas(hostList, "bad:good h2:iad")
}

func TestAChangeOfAColumnInQuotesComesByTheStream(t *testing.T) {
	t.Parallel()
	m := startMove(t, `CREATE TABLE jobs (id TEXT NOT NULL PRIMARY KEY, "order" INTEGER)`)
	m.agent.Exec("INSERT INTO jobs VALUES ('a', 1)")
	m.follow().says("wrote 1")
	for _, n := range []string{"2", "3"} {
		m.agent.Exec(`UPDATE jobs SET "order" = ` + n)
		m.nodeHas(`SELECT "order" FROM jobs`, n)
	}
	m.agent.Exec("DELETE FROM jobs")
	m.nodeHas("SELECT count(*) FROM jobs", "0")
}
