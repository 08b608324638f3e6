package corrosion_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/corrosiontest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
)

func TestWritesOfALateAgentStay(t *testing.T) {
	t.Parallel()
	agents := corrosiontest.StartCluster(t, corrosiontest.Config{Schema: corrosionSchema}, 2)
	m, late := newMove(t, agents[0], fleettest.StartDatabase(t)), agents[1]
	m.addHosts(4)
	late.Pull(m.agent)
	m.once().ends(0)
	late.Exec("INSERT INTO hosts (id) VALUES ('new')")
	late.Exec("UPDATE hosts SET region = 'late' WHERE id = 'h1'")
	late.Exec("DELETE FROM hosts WHERE id = 'h2'")
	late.Stop()
	m.compare().ends(0)
	m.compare(others(late)).ends(5, late.URL())
	late.Resume()
	m.compare(others(late)).ends(1, `"agent":"`+late.URL(), `["new"]`)

	f := m.follow(back, tables("hosts"), often).says("4 rows")
	m.agent.Pull(late)
	f.says("keeps the row id=new: it was inserted there", "id=h1: it was changed there", "id=h2: it was deleted there", "3 kept")
	m.agentHas(hostList, "h1:late h3:iad h4:iad new:")
	m.once().ends(0) // the remedy that the follower names
	m.nodeHas(hostList, "h1:late h3:iad h4:iad new:")
	if f.stop(); strings.Contains(f.text(), "silent") || strings.Count(f.text(), "id=h1") != 1 {
		t.Errorf("the follower says:\n%s", f.text())
	}
}

func TestARowThatFirebreakRefusesStaysInCorrosion(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.addHosts(2)
	m.once().ends(0)
	m.agent.Exec("INSERT INTO hosts (id, seen) VALUES ('big', printf('%.70000c', 'x'))")
	m.agent.Exec("UPDATE hosts SET seen = printf('%.70000c', 'x') WHERE id = 'h1'")
	m.once().ends(1, "2 refused")
	m.compare().ends(1)
	m.once(back).ends(1, "keeps the row id=big", "keeps the row id=h1")
	m.agentHas(hostCount+" WHERE length(seen) = 70000", "2")
}

func TestARowWrittenOnBothSidesWaitsForAPerson(t *testing.T) {
	t.Parallel()
	for winner, direction := range map[string]option{"corrosion": forward, "firebreak": back} {
		m := startMove(t, corrosionSchema)
		m.addHosts(2)
		m.once().ends(0)
		m.agent.Exec("UPDATE hosts SET region = 'corrosion'")
		m.node.Exec("UPDATE hosts SET region = 'firebreak'")
		m.once().ends(1, "let Corrosion win with --once --overwrite", " 2 conflicting rows")
		m.once(back).ends(1, "let Firebreak win with --once --overwrite")
		m.once(direction, overwrite, where("hosts: id = 'h1'")).ends(0)
		m.nodeHas(hostList, "h1:"+winner+" h2:firebreak")
		m.agentHas(hostList, "h1:"+winner+" h2:corrosion")
	}
}

// In each case, something happens at one point of a sweep. The row has the region iad on both sides, and
// the sweep is about to copy the region first.
func TestNoInterleavingLosesAWrite(t *testing.T) {
	t.Parallel()
	set := func(region string) string { return "UPDATE hosts SET region = '" + region + "'" }
	for name, c := range map[string]struct {
		back        bool
		point       string
		happens     func(move) error
		agent, node string
	}{
		"a write at the node":                           {false, "write Firebreak", func(m move) error { m.node.Exec(set("other")); return nil }, "first", "other"},
		"a write in Corrosion, in another case":         {true, "write Corrosion", func(m move) error { m.agent.Exec(set("IAD")); return nil }, "IAD", "first"},
		"a crash before the write, then another change": {true, "write Corrosion", func(m move) error { m.node.Exec(set("next")); return errCrash }, "next", "next"},
		"a crash after the write, then a change back":   {true, "wrote Corrosion", func(m move) error { m.node.Exec(set("iad")); return errCrash }, "iad", "iad"},
		"a change back that the opposite follower sees first": {true, "write Corrosion", func(m move) error {
			m.node.Exec(set("iad"))
			m.once()
			return nil
		}, "iad", "iad"},
		"other followers copy a change and a change back": {false, "write Firebreak", func(m move) error {
			m.once()
			m.node.Exec(set("iad"))
			m.once(back)
			return nil
		}, "iad", "iad"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := startMove(t, "CREATE TABLE hosts (id TEXT NOT NULL PRIMARY KEY, region TEXT COLLATE NOCASE)")
			m.addHosts(1)
			m.once().ends(0)
			direction := forward
			if c.back {
				direction = back
				m.node.Exec(set("first"))
			} else {
				m.agent.Exec(set("first"))
			}
			happened := false
			err := m.stepper(func(point string) error {
				if point != c.point || happened {
					return nil
				}
				happened = true
				return c.happens(m)
			}, direction).Sweep(t.Context())
			if !happened || err != nil && !errors.Is(err, errCrash) {
				t.Fatalf("happened %v, %v", happened, err)
			}
			for _, direction := range []option{forward, back, forward} {
				if got := m.node.Rows("SELECT region FROM hosts"); got != `["`+c.node+`"]` {
					t.Fatalf("the node has %s, want %s", got, c.node)
				}
				m.once(direction)
			}
			if got := m.agent.Rows("SELECT region FROM hosts")[0][0].Data; got != c.agent {
				t.Errorf("Corrosion has %s, want %s", got, c.agent)
			}
		})
	}
}

func TestWithoutAgreementsAFollowerReplacesNothing(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.addHosts(3)
	m.once().ends(0)
	m.node.Exec("DROP TABLE _agreed_hosts")
	m.agent.Exec("UPDATE hosts SET id = iif(id = 'h1', 'h4', id), region = 'ams' WHERE id < 'h3'")
	m.once().ends(1, "keeps the row id=h1", "keeps the row id=h2", "keeps the row id=h4", "wrote 0 and deleted 0")
	m.agent.Exec("UPDATE hosts SET region = 'fra' WHERE id = 'h3'") // it was equal, so it is agreed
	m.once().ends(1, "wrote 1 and deleted 0")
	m.once(overwrite).ends(0)
	m.nodeHas(hostList, "h2:ams h3:fra h4:ams")

	m.agent.Exec("DELETE FROM hosts WHERE id = 'h4'")
	m.node.Exec("DELETE FROM hosts WHERE id = 'h4'")
	m.once().ends(0)
	m.agent.Exec("INSERT INTO hosts (id) VALUES ('h4')")
	m.once().ends(0, "wrote 1")
}
