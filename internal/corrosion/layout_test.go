package corrosion_test

import (
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/corrosiontest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// loadFile adds a file to the node's schema directory, and restarts the node.
func (m move) loadFile(sql string) {
	m.t.Helper()
	m.node.Stop()
	if err := os.WriteFile(filepath.Join(m.node.SchemaDir, "b.sql"), []byte(sql), 0o600); err != nil {
		m.t.Fatal(err)
	}
	m.node.Start()
}

func TestFollowedTablesAndSchemaFilesDoNotDropEachOther(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema+"CREATE TABLE machines (id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '', region TEXT)")
	m.addHosts(1)
	m.node.Exec("INSERT INTO machines (id, port) VALUES ('m1', 80)")
	m.agent.Exec("INSERT INTO machines VALUES ('m1', 'web', 'iad')")
	m.once().ends(1, "machines: changed the schema in Firebreak: add column region", "keeps the row id=m1")
	m.once(overwrite).ends(0)
	m.loadFile(corrosionSchema) // the files take the tables over
	m.nodeHas(hostList, "h1:iad")
	m.nodeHas("SELECT app || port || region || (SELECT count(*) FROM pairs) FROM machines", "web80iad0")
	m.once(back).ends(1, "column port is skipped, because it is missing in Corrosion; add it to the schema files", "pairs: skipped")
	m.agent.Migrate("ALTER TABLE machines ADD port INTEGER; ALTER TABLE machines ADD doc TEXT")
	m.once(back).ends(0)
	m.agentHas("SELECT port FROM machines", "80")
}

func TestAddSchemaNeitherDropsNorMakesLocalTables(t *testing.T) {
	t.Parallel()
	node := newMove(t, nil, fleettest.StartDatabase(t)).client
	for sql, want := range map[string]codes.Code{
		"DROP TABLE IF EXISTS pairs":                        codes.OK,
		"CREATE TABLE types (id TEXT NOT NULL PRIMARY KEY)": codes.OK,
		"-- firebreak: local\nCREATE TABLE scratch (id)":    codes.InvalidArgument,
	} {
		got, err := node.AddSchema(t.Context(), &regionpb.AddSchemaRequest{Files: []*regionpb.SchemaFile{{Sql: sql}}})
		if status.Code(err) != want || len(got.GetPlan().GetSteps()) > 0 {
			t.Errorf("%s: %v, %v", sql, got, err)
		}
	}
}

func TestFollowTakesTablesColumnsAndIndexesThatComeLater(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.addHosts(1)
	f := m.follow(often).says("wrote 1")
	m.agent.Migrate("ALTER TABLE hosts ADD cpus INTEGER NOT NULL DEFAULT 1; CREATE INDEX by_v ON ports (v); CREATE TABLE apps (name TEXT NOT NULL PRIMARY KEY)")
	m.agent.Exec("UPDATE hosts SET cpus = 8")
	m.agent.Exec("INSERT INTO apps VALUES ('web')")
	m.nodeHas("SELECT name || cpus FROM apps, hosts", "web8")
	f.says("add column cpus", "create index by_v")

	m.agent.Migrate("ALTER TABLE hosts DROP cpus")
	f.stop()
	m.follow(tables("hosts")).says("1 rows") // it agrees on the rows without that column
	m.agent.Exec("UPDATE hosts SET region = 'ams'")
	m.nodeHas("SELECT region || cpus FROM hosts", "ams8")
}

func TestEachNewColumnAndIndexComesByItself(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.addHosts(1)
	m.once().ends(0)
	m.agent.Migrate(`ALTER TABLE hosts ADD cpus INTEGER CHECK (cpus > 0); ALTER TABLE hosts ADD zone TEXT NOT NULL DEFAULT 'a';
		CREATE INDEX by_cpus ON hosts (cpus); DROP INDEX hosts_region; CREATE INDEX hosts_region ON hosts (zone, lower(region))`)
	m.agent.Exec("UPDATE hosts SET cpus = 1, zone = 'b'")
	m.once().ends(1, "add column zone", "column cpus is skipped", "check-change", "skipped one of Corrosion's indexes", "wrote 1 ")
	m.nodeHas("SELECT zone || (sql LIKE '%zone%') FROM hosts, sqlite_schema WHERE name = 'hosts_region'", "b1")
	m.compare(back).ends(1, "column cpus is skipped, because it is missing in Firebreak")
}

func TestTablesThatFirebreakCannotTakeHaveRemedies(t *testing.T) {
	t.Parallel()
	m := startMove(t, `CREATE TABLE good (id TEXT NOT NULL PRIMARY KEY);
		CREATE TABLE fleet_machines (id TEXT NOT NULL PRIMARY KEY, app TEXT); CREATE INDEX fleet_apps ON fleet_machines (app);
		CREATE TABLE pairs (id TEXT NOT NULL PRIMARY KEY);
		CREATE TABLE users (id TEXT NOT NULL PRIMARY KEY, mail TEXT UNIQUE)`)
	for _, table := range []string{"good", "fleet_machines", "pairs", "users"} {
		m.agent.Exec("INSERT INTO " + table + " (id) VALUES ('a')")
	}
	m.once().ends(1, "good: 1 rows", "--tables fleet_machines=my_fleet_machines", "--tables pairs=my_pairs", "(rule unique)", "put a corrected one, with the same column types, into the node's schema files")
	m.run(tables("good", "users")).ends(2, "table users:", "(rule unique)")
	m.compare().ends(1, "the node has no table users")
	m.once(tables("good")).ends(0)

	m.loadFile("CREATE TABLE users (id TEXT NOT NULL PRIMARY KEY, mail TEXT);")
	renamed := tables("fleet_machines=my_fleet_machines", "pairs=my_pairs", "users")
	m.once(renamed).ends(0)
	m.nodeHas("SELECT count(*) FROM my_fleet_machines, my_pairs, users", "1")
	m.node.Exec("UPDATE my_fleet_machines SET app = 'web'")
	m.once(back, renamed).ends(0)
	m.agentHas("SELECT app FROM fleet_machines", "web")
}

// No corrected table at the node helps here: it would store the keys in another way.
func TestTableWithRealKeyIsMovedInCorrosion(t *testing.T) {
	t.Parallel()
	m := startMove(t, `CREATE TABLE loads (at REAL NOT NULL PRIMARY KEY);
		CREATE TABLE loads2 (at TEXT NOT NULL PRIMARY KEY)`)
	m.agent.Exec("INSERT INTO loads VALUES (1.5)")
	m.once().ends(1, "loads: Firebreak does not support primary keys of type REAL: in Corrosion, move the rows")

	m.agent.Exec("INSERT INTO loads2 SELECT at FROM loads")
	m.once(tables("loads2")).ends(0)
	m.nodeHas("SELECT at FROM loads2", "1.5")
}

func TestWhatCorrosionCannotStreamIsStillFollowed(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema+"CREATE TABLE near (region TEXT NOT NULL PRIMARY KEY)")
	m.agent.Exec("CREATE TABLE scratch (id TEXT NOT NULL PRIMARY KEY)")
	m.agent.Exec("INSERT INTO near VALUES ('iad')")
	m.once().ends(0)
	m.follow(tables("scratch"), often).says("does not stream its changes", "0 rows")
	m.follow(tables("hosts"), where("hosts: region IN near")).says("0 rows")
	m.agent.Exec("INSERT INTO scratch VALUES ('a')")
	m.agent.Exec("INSERT INTO hosts (id, region) VALUES ('a', 'iad'), ('b', 'ams')")
	m.nodeHas("SELECT count(*) FROM scratch", "1")
	m.nodeHas(hostList, "a:iad")
	m.agent.Exec("UPDATE hosts SET region = 'ams'")
	m.nodeHas(hostList, "")
}

func TestATableOrFilterThatCannotWorkIsAUsageError(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.compare().ends(2, "the node has no table hosts; 'firebreak follow corrosion --from' adds it")
	m.run(tables("nosuch")).ends(2, "Corrosion has no such table")
	m.run(where("host: region = 'iad'")).ends(2, "use the name that the table has in Corrosion")
	m.run(where("hosts: regoin = 'iad'")).ends(2, "no such column: regoin")
}

func TestATableWithAClockOfTheSecondFormatIsReplicated(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.addHosts(1)
	m.agent.Exec("ALTER TABLE hosts__crsql_clock RENAME TO hosts__crsql_v2_clock")
	m.once().ends(0, "hosts: 1 rows")
}

func TestAnAgentWithoutUpdatesIsFollowedBySweeps(t *testing.T) {
	t.Parallel()
	m := newMove(t, corrosiontest.Start(t, corrosiontest.Config{Schema: corrosionSchema, Old: true}), fleettest.StartDatabase(t))
	m.follow(tables("ports"), often).says("so they are copied every 50ms")
	m.agent.Exec("INSERT INTO ports VALUES (x'01', 1, 1)")
	m.nodeHas("SELECT count(*) FROM ports", "1")
}

func TestOddKeysUnderAnotherNameWithAFilterOnAGeneratedColumn(t *testing.T) {
	t.Parallel()
	m := startMove(t, `CREATE TABLE odd (r INTEGER NOT NULL, b BLOB NOT NULL, doc TEXT, region TEXT AS (doc ->> 'r'), PRIMARY KEY (b, r))`)
	m.agent.Exec(`INSERT INTO odd SELECT column1, column2, '{"r":"iad"}' FROM (VALUES (9223372036854775807, x''), (1, x'00'), (2, x'ff'), (3, 'a'), (0, 1))`)
	name, filter := tables("odd=even"), where("odd: region = 'iad'")
	m.once(name, filter).ends(0, "wrote 5")
	m.node.Exec(`UPDATE even SET doc = '{"r":"iad","n":1}'`)
	m.once(name, filter).ends(1, " 5 conflicting rows")
	m.once(back, name, filter).ends(0, "wrote 5")
	m.agent.Exec(`UPDATE odd SET doc = '{"r":"ams"}' WHERE r > 0`)
	m.once(back, name, filter).ends(1, " 4 conflicting rows")
	m.once(name, filter).ends(0, "deleted 4")
	m.compare(back, name, filter).ends(0, "4 rows in Corrosion that do not match")
	m.restore(m.saved()).ends(0, "restored 4 rows")
	m.nodeHas("SELECT count(*) FROM even", "5")
}
