package corrosion_test

import "testing"

func TestAnAgentThatCannotShowAllTransactionsIsBehind(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.addHosts(1)
	m.agent.Exec("UPDATE hosts SET seen = 1")
	m.once().ends(0)
	for table, values := range map[string]string{"__corro_bookkeeping_gaps": "1, 1", "__corro_seq_bookkeeping": "1"} {
		m.agent.Exec("INSERT INTO " + table + " SELECT site_id, " + values + " FROM crsql_db_versions")
		m.once().ends(1, "the agent is missing transactions")
		m.agent.Exec("DELETE FROM " + table)
		m.once().ends(0)
	}
	m.agent.Exec("DROP TABLE crsql_db_versions")
	m.once().ends(1, "the agent's transaction versions cannot be read: no such table", "--once --allow-shrink")
	m.once(allowShrink).ends(0, "cannot detect if the agent falls behind")
	m.once().ends(0)
}

func TestAcceptingAnAgentThatLostWritesOfTheNodeKeepsThem(t *testing.T) {
	t.Parallel()
	for _, direction := range []option{forward, back} {
		m := startMove(t, corrosionSchema)
		m.addHosts(2)
		m.once().ends(0)
		m.node.Exec("UPDATE hosts SET region = 'new' WHERE id = 'h1'; INSERT INTO hosts (id) VALUES ('h3')")
		m.follow(back, tables("hosts")).says("wrote 2").stop()
		m.agent.NewDisk()
		m.addHosts(2) // all that the other agents had
		m.once(direction, allowShrink).ends(1, "keeps the row id=h1")
		m.once().ends(1)
		m.nodeHas(hostList, "h1:new h2:iad h3:")
		m.once(back, overwrite).ends(0)
		m.agentHas(hostList, "h1:new h2:iad h3:")
	}
}
