package corrosion_test

import "testing"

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
	m.once(back, tables("hosts"), where("hosts: true")).ends(0)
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

	f = m.follow(back, tables("hosts"), filter).says("wrote 0 and deleted 0")
	m.node.Exec("INSERT INTO hosts (id, region) VALUES ('b', 'iad'), ('d', 'lhr'), ('e', 'iad'), ('f', 'ams')")
	f.says("id=b: its row with this key is outside of --where")
	m.agentHas(hostList, "a:iad b:ams c:iad d:fra e:iad")
	m.node.Exec("DELETE FROM hosts WHERE id = 'b'")
	m.once(back, tables("hosts"), filter).ends(0)
	m.node.Exec("DELETE FROM hosts")
	m.agentHas(hostList, "b:ams d:fra")
}

func TestFollowersInOppositeDirectionsExcludeEachOther(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	f := m.follow(tables("hosts"), where("hosts: region = 'ams'")).says("0 rows")
	m.once(back).ends(2, "table hosts: another follower", "stop that one first")
	m.once(back, where("hosts: region = 'iad'")).ends(0)
	f.stop()
	m.once().ends(0)
	m.once(back).ends(0)
	m.node.Exec(`CREATE TABLE _followers (id, name, back, filter, until);
		INSERT INTO _followers VALUES ('killed', 'hosts', 0, '', unixepoch() - 1)`)
	m.once(back).ends(0)
}
