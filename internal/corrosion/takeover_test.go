package corrosion_test

import "testing"

func TestOnlyTheSuccessorOfAnEarlierFromReplacesRowsWithoutAgreements(t *testing.T) {
	t.Parallel()
	const taken, kept = "h1:iad! h3:iad", "h1:iad h2:iad h3:iad"
	own := where("hosts: region LIKE 'iad%'")
	for name, c := range map[string]struct {
		before func(move)
		want   string
	}{
		"the same filter":        {func(move) {}, taken},
		"after another table":    {func(m move) { m.once(tables("ports")).ends(0) }, taken},
		"another filter":         {func(m move) { m.node.Exec("UPDATE _followed SET filter = ''") }, kept},
		"after --to":             {func(m move) { m.once(back, own).ends(1) }, kept},
		"beside an earlier --to": {func(m move) { m.node.Exec("CREATE TABLE _followers AS SELECT 'hosts' AS name, 1 AS back") }, kept},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := startMove(t, corrosionSchema)
			m.addHosts(3)
			m.once(own).ends(0)
			m.node.Exec("DROP TABLE _agreed_hosts; DROP TABLE _agreed_ports; DROP TABLE _followed_versions") // a node without agreements
			m.agent.Exec("UPDATE hosts SET region = 'iad!' WHERE id = 'h1'")
			m.agent.Exec("DELETE FROM hosts WHERE id = 'h2'")
			c.before(m)
			m.once(own)
			if got := m.node.Rows(hostList); got != `["`+c.want+`"]` {
				t.Errorf("the node has %s, want %s", got, c.want)
			}
			m.node.Exec("DROP TABLE _agreed_hosts; UPDATE hosts SET seen = 1")
			m.once(own).ends(1, "keeps the row id=h3") // it takes over only once
		})
	}
}
