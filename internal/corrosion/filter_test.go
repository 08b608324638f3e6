package cli_test

import "testing"

func TestTheWayBackWithoutAFilterSparesRowsOfOtherRegions(t *testing.T) {
	m := startMove(t, corrosionSchema)
	m.addHosts(2)
	m.agent.Exec("INSERT INTO hosts (id, region) VALUES ('a1', 'ams')")
	own := []string{"--once", "--tables", "hosts", "--where", "hosts: region = 'iad'"}
	m.run(0, "--from", own)
	m.node.ok("", "exec", "DELETE FROM hosts WHERE id = 'h2'")
	m.run(2, "--to", words("--once"), `--where "hosts: region = 'iad'"`, `--where "hosts: true"`)
	m.agentHas(hostList, "a1:ams h1:iad h2:iad")
	m.run(0, "--to", own)
	m.agentHas(hostList, "a1:ams h1:iad")
	m.run(0, "--to", []string{"--once", "--tables", "hosts", "--where", "hosts: true"})
	m.agentHas(hostList, "h1:iad")
}

// If a follower took such a row for a deleted one, both sides would lose it.
func TestARowThatChangesItsRegionSurvivesFollowersInBothDirections(t *testing.T) {
	m := startMove(t, corrosionSchema)
	m.addHosts(1)
	m.agent.Exec("INSERT INTO hosts (id, region) VALUES ('a1', 'ams')")
	m.run(0, "--from", words("--once"))
	m.follow("--to", "--tables", "hosts", "--where", "hosts: region = 'iad'").says("1 rows")
	m.follow("--from", "--tables", "hosts", "--where", "hosts: region <> 'iad'").says("1 rows")
	m.node.ok("", "exec", "UPDATE hosts SET region = 'ams' WHERE id = 'h1'")
	m.agentHas(hostList, "a1:ams h1:ams")
	m.agent.Exec("UPDATE hosts SET region = 'iad' WHERE id = 'a1'")
	m.nodeHas(hostList, "a1:iad h1:ams")
	m.node.ok("", "exec", "INSERT INTO hosts (id, region) VALUES ('h9', 'iad')")
	m.agentHas(hostList, "a1:iad h1:ams h9:iad")
}

func TestAllowShrinkNeedsOnce(t *testing.T) {
	startMove(t, corrosionSchema).run(2, "--from", words("--allow-shrink"), "add --once")
}
