package corrosion_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/corrosion"
)

func (m move) restore(lines string, options ...option) outcome {
	return m.call(func(ctx context.Context, cfg corrosion.Config) error {
		return corrosion.Restore(ctx, cfg, strings.NewReader(lines))
	}, options)
}

func (m move) saved() string {
	text, _ := os.ReadFile(m.undo) // an absent file is empty
	return string(text)
}

func TestWhatASweepReplacesCanBeRestoredExactly(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.agent.Exec(`INSERT INTO ports VALUES (x'00', 1, 1.0 / 3), (x'00', 2, 9e999), (x'00', 3, CAST(x'ff' AS TEXT)), (x'', 4, '{"blob":"00"}'), (x'', 5, 2.0)`)
	m.once().ends(0)
	m.agent.Migrate("ALTER TABLE ports ADD extra TEXT") // no follower copies it
	m.agent.Exec("UPDATE ports SET extra = 'x'")
	const all = "SELECT *, typeof(v) FROM ports ORDER BY 2"
	inAgent, inNode := fmt.Sprint(m.agent.Rows(all)), m.node.Rows(all)
	change := []string{`DELETE FROM ports WHERE "order" < 4`, "UPDATE ports SET v = 0"}

	m.node.Exec(strings.Join(change, ";"))
	m.once(back).ends(0, "wrote 2 and deleted 3")
	lines := m.saved()
	m.restore(lines).ends(2, "--to rows in Corrosion")
	m.restore(lines+`{"time":"20`, back).ends(2, "line 6 of the undo file is incomplete")
	for range 2 { // the second time, the file also has the rows that the first restore has overwritten
		edited := "\ufeff" + strings.ReplaceAll(m.saved(), "\n", "\r\n") + "\r\n"
		m.restore(edited, back).ends(0, "restored 5 rows in Corrosion")
		if got := fmt.Sprint(m.agent.Rows(all)); got != inAgent {
			t.Errorf("Corrosion has %s, want %s", got, inAgent)
		}
	}
	overwritten := strings.TrimPrefix(m.saved(), lines)
	if strings.Count(overwritten, `"by":"restore"`) != 2 {
		t.Errorf("the restores have overwritten two rows, and saved\n%s", overwritten)
	}
	m.restore(overwritten, back).ends(0)
	m.agentHas("SELECT count(*) FROM ports WHERE v = 0", "2")
	m.restore(lines, back).ends(0)

	m.agent.Migrate("ALTER TABLE ports DROP extra")
	m.once().ends(0, "wrote 5") // the restore is a write like any other
	for _, sql := range change {
		m.agent.Exec(sql)
	}
	m.once().ends(0, "wrote 2 and deleted 3")
	m.restore(m.saved()).ends(0, "restored 5 rows in Firebreak")
	if got := m.node.Rows(all); got != inNode {
		t.Errorf("the node has %s, want %s", got, inNode)
	}
}

func TestASweepThatCannotSaveReplacesNothingAndGoesOn(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.addHosts(1)
	m.undo = t.TempDir()
	m.once().ends(0)
	m.agent.Exec("UPDATE hosts SET region = 'ams'")
	m.agent.Exec("INSERT INTO ports VALUES (x'00', 1, 1)")
	m.once().ends(1, "--undo-file", "ports: 1 rows in Corrosion; wrote 1")
	m.nodeHas(hostList, "h1:iad")
}

func TestTheStreamGoesOnWhileTheDiskOfTheUndoFileIsFull(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.addHosts(2)
	m.once().ends(0)
	m.undo = filepath.Join(t.TempDir(), "undo")
	if _, err := os.Stat("/dev/full"); err != nil || os.Symlink("/dev/full", m.undo) != nil {
		t.Fatal("cannot link to /dev/full")
	}
	m.agent.Exec("DELETE FROM hosts WHERE id = 'h1'")
	m.follow(tables("hosts")).says("no space left on device", "--undo-file")
	m.agent.Exec("UPDATE hosts SET region = 'ams'")
	m.agent.Exec("INSERT INTO hosts (id) VALUES ('h3')")
	m.nodeHas(hostList, "h1:iad h2:ams h3:")
}

func TestWhatTheStreamDeletesCanBeRestored(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.addHosts(4)
	own := where("hosts: region = 'iad'")
	m.once(own).ends(0)
	m.agent.Exec("DELETE FROM hosts WHERE id = 'h1'")
	m.agent.Exec("UPDATE hosts SET region = 'ord' WHERE id = 'h2'")
	m.agent.Exec("UPDATE hosts SET seen = 1 WHERE id = 'h3'")
	m.node.Exec("DELETE FROM hosts WHERE id = 'h4'")
	for id, direction := range map[string]option{"h1": forward, "h2": forward, "h3": forward, "h4": back} {
		m.announce(id, direction, own)
	}
	m.nodeHas(hostList, "h3:iad")
	if strings.Count(m.saved(), `"by":"stream"`) != 3 {
		t.Fatalf("three rows were deleted, and the undo file has\n%s", m.saved())
	}
	m.restore(m.saved()).ends(0)
	m.nodeHas(hostList, "h1:iad h2:iad h3:iad")
	m.restore(m.saved(), back).ends(0)
	m.agentHas(hostList, "h2:ord h3:iad h4:iad")
}

func TestDeletesWaitUntilTheUndoFileCanBeWritten(t *testing.T) {
	t.Parallel()
	m := startMove(t, corrosionSchema)
	m.addHosts(3)
	own := where("hosts: region = 'iad'")
	m.once(own).ends(0)
	unwritable := m
	unwritable.undo = t.TempDir()
	m.agent.Exec("DELETE FROM hosts WHERE id = 'h1'")
	unwritable.announce("h1", own)
	m.node.Exec("UPDATE hosts SET region = 'ord' WHERE id = 'h2'")
	unwritable.announce("h2", back, own)
	m.nodeHas(hostList, "h1:iad h2:ord h3:iad")
	m.agentHas(hostList, "h2:ord h3:iad")
	m.once(own).ends(0)
	m.once(back, own).ends(0, "handed 1 rows over")
	m.nodeHas(hostList, "h3:iad")
}
