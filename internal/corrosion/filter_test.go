package corrosion_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/corrosiontest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
)

func TestTheWayBackWithoutAFilterSparesRowsOfOtherRegions(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.addHosts(2)
	m.agent.Exec("INSERT INTO hosts (id, region) VALUES ('a1', 'ams')")
	own := where("hosts: region = 'iad'")
	m.once(tables("hosts"), own).ends(0)
	m.node.Exec("DELETE FROM hosts WHERE id = 'h2'")
	m.once(back).ends(2, `--where "hosts: region = 'iad'"`, `--where "hosts: true"`)
	m.agentHas(hostList, "a1:ams h1:iad h2:iad")
	m.once(back, tables("hosts"), own).ends(0)
	m.agentHas(hostList, "a1:ams h1:iad")
	m.once(back, tables("hosts"), where("hosts: true")).ends(1, "keeps the row id=a1")
	m.once(back, tables("hosts"), where("hosts: true"), overwrite).ends(0)
	m.agentHas(hostList, "h1:iad")
}

// If a follower took such a row for a deleted one, both sides would lose it.
func TestARowThatChangesItsRegionSurvivesFollowersInBothDirections(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.addHosts(1)
	m.agent.Exec("INSERT INTO hosts (id, region) VALUES ('a1', 'ams')")
	m.once().ends(0)
	m.follow(back, tables("hosts"), where("hosts: region = 'iad'")).says("1 rows")
	m.follow(tables("hosts"), where("hosts: region <> 'iad'")).says("1 rows")
	m.node.Exec("UPDATE hosts SET region = 'ams' WHERE id = 'h1'")
	m.agentHas(hostList, "a1:ams h1:ams")
	m.agent.Exec("UPDATE hosts SET region = 'iad' WHERE id = 'a1'")
	m.nodeHas(hostList, "a1:iad h1:ams")
	m.node.Exec("INSERT INTO hosts (id, region) VALUES ('h9', 'iad')")
	m.agentHas(hostList, "a1:iad h1:ams h9:iad")
}

func TestFilterSelectsRowsAndProtectsTheOthers(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.agent.Exec("INSERT INTO hosts (id, region) VALUES ('a', 'iad'), ('b', 'iad'), ('c', 'ams'), ('d', 'fra')")
	filter := where("hosts: region = 'iad' OR region = 'iad2' -- here")
	f := m.follow(tables("hosts"), filter).says("wrote 2")
	m.agent.Exec("UPDATE hosts SET region = iif(id = 'b', 'ams', 'iad') WHERE id IN ('b', 'c')")
	m.nodeHas(hostList, "a:iad c:iad")
	f.stop()

	m.follow(back, tables("hosts"), filter).says("wrote 0 and deleted 0")
	m.node.Exec("INSERT INTO hosts (id, region) VALUES ('b', 'iad'), ('d', 'lhr'), ('e', 'iad'), ('f', 'ams')")
	m.agentHas(hostCount, "5")
	m.once(back, tables("hosts"), filter, overwrite).ends(1, "id=b: it does not match --where there")
	m.agentHas(hostList, "a:iad b:ams c:iad d:fra e:iad")
	m.node.Exec("DELETE FROM hosts WHERE id = 'b'")
	m.once(back, tables("hosts"), filter).ends(0)
	m.node.Exec("DELETE FROM hosts")
	m.agentHas(hostList, "b:ams d:fra")
}

// A sweep sees such a row before the stream of the other follower announces it.
func TestASweepDoesNotSetBackARowThatHasEnteredItsFilter(t *testing.T) {
	t.Parallel()
	m := newMove(t, corrosiontest.Start(t, corrosiontest.Config{Schema: corrosionSchema, Lag: true}), fleettest.StartDatabase(t))
	m.agent.Exec("INSERT INTO hosts (id, region) VALUES ('a', 'ams')")
	m.agent.Tick()
	m.follow(tables("hosts"), where("hosts: region <> 'iad'")).says("wrote 1")
	m.follow(back, tables("hosts"), where("hosts: region = 'iad'")).says("0 rows")
	m.agent.Exec("UPDATE hosts SET region = 'iad'")
	m.once(back, tables("hosts"), where("hosts: region = 'iad'"))
	m.agentHas(hostList, "a:iad")
	m.agent.Tick()
	m.nodeHas(hostList, "a:iad")
}

func TestARowThatMovesBetweenTwoRegionsArrives(t *testing.T) {
	t.Parallel()
	iad := startMove(t, corrosionSchema)
	ord := newMove(t, iad.agent, fleettest.StartDatabase(t))
	atIAD, atORD := where("hosts: region = 'iad'"), where("hosts: region = 'ord'")
	iad.addHosts(1)
	iad.agent.Exec("INSERT INTO hosts (id, region) VALUES ('o1', 'ord')")
	iad.once(atIAD).ends(0)
	ord.once(atORD).ends(0)
	iad.node.Exec("UPDATE hosts SET region = 'ord'")
	iad.once(back, atIAD).ends(0)
	ord.once(back, atORD).ends(1, "Corrosion keeps the row id=h1: it was inserted there. Run with --from to copy that change to Firebreak")
	ord.compare(back, atORD).ends(1, `"missing_in":"firebreak"`)
	ord.once(atORD).ends(0)
	ord.nodeHas(hostList, "h1:ord o1:ord")
	iad.nodeHas(hostList, "")
	iad.compare(back, atIAD).ends(0, "2 rows in Corrosion that do not match --where")

	iad.node.Exec("INSERT INTO hosts (id, region) VALUES ('x', 'ord')") // no follower copies it
	iad.compare(back, atIAD).ends(1, `"key":["x"],"missing_in":"corrosion"`)
}

func TestAFollowerGoesOnAfterAReseedHasEmptiedTheLocalTables(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.addHosts(2)
	f := m.follow(tables("hosts"), where("hosts: region = 'iad'"), often).says("wrote 2")
	m.node.Exec(`DELETE FROM _agreed_hosts; DELETE FROM _followed; DELETE FROM _followed_versions;
		DELETE FROM hosts WHERE id = 'h1'; UPDATE hosts SET seen = 'old'`)
	f.says("keeps the row id=h1", "keeps the row id=h2")
	m.nodeHas(hostList, "h2:iad")
	m.nodeHas("SELECT count(*) FROM _followed", "1")
	m.once(back, tables("hosts")).ends(2, "the node has only the rows that match a filter")
}

func TestATableThatIsMadeAnewDeletesNothingInCorrosion(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	const create = "CREATE TABLE copy (id TEXT NOT NULL PRIMARY KEY, region TEXT, doc JSON, seen TIMESTAMP)"
	m.node.Exec(create)
	m.addHosts(2)
	name := tables("hosts=copy")
	m.once(name).ends(0)
	m.node.Exec("DROP TABLE copy; " + create)
	m.once(back, name).ends(1, "Firebreak is missing 2 of the 2 rows")
	m.once(name).ends(1, "it was deleted there", "--once --overwrite to undo it")
	m.once(name, overwrite).ends(0, "wrote 2")
}
