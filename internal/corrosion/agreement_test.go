package corrosion_test

import "testing"

// Each side has deleted a row that the other still has, and the node has lost its agreements.
func TestLostAgreementsBringNoDeletedRowBack(t *testing.T) {
	t.Parallel()
	for name, first := range map[string]func(move){
		"a sweep":                func(move) {},
		"a sweep the other way":  func(m move) { m.once(back).ends(1) },
		"an event of the stream": func(m move) { m.announce("h3"); m.announce("h1") },
		"a remedy for one row":   func(m move) { m.once(overwrite, where("hosts: id = 'h3'")).ends(0) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := startMove(t, corrosionSchema)
			m.addHosts(4)
			m.once().ends(0)
			m.node.Exec("DELETE FROM hosts WHERE id = 'h1'; DROP TABLE _agreed_hosts")
			m.agent.Exec("DELETE FROM hosts WHERE id = 'h2'")
			first(m)
			m.once().ends(1, "keeps the row id=h1", "may have deleted it", "let Corrosion win with --once --overwrite")
			m.once(back).ends(1, "keeps the row id=h2")
			m.agent.Exec("INSERT INTO hosts (id, region) VALUES ('new', 'iad')")
			m.once().ends(1, "wrote 1 and deleted 0")
			m.nodeHas(hostList, "h2:iad h3:iad h4:iad new:iad")
			m.agentHas(hostList, "h1:iad h3:iad h4:iad new:iad")

			// Both remedies.
			m.node.Exec("DELETE FROM hosts WHERE id = 'h2'")
			m.once(overwrite, tables("hosts"), where("hosts: id = 'h1'")).ends(0, "wrote 1")
			m.once().ends(0)
			m.compare().ends(0)
		})
	}
}

// Agreements without the mark of a check are not lost, so rows that are on their way are copied.
func TestAgreementsWithoutAMarkRaiseNoDoubt(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.addHosts(1)
	m.once().ends(0)
	m.node.Exec("DELETE FROM _agreed_hosts WHERE row = 0; INSERT INTO hosts (id) VALUES ('a')")
	m.agent.Exec("INSERT INTO hosts (id) VALUES ('b')")
	m.once(back).ends(1, "wrote 1")
	m.once().ends(0, "wrote 1")
}
