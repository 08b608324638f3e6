package writer

import (
	"errors"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/retention"
)

// startWithHistory returns a checkpointer that has stored the writes 1 to 4, one file each.
func startWithHistory(t *testing.T) *checkpointer {
	t.Helper()
	c := start(t)
	for n := 1; n <= 4; n++ {
		c.rewrite(t, n)
		c.copy(t)
	}
	return c
}

// delete deletes a file or folder of the storage, as an operator would.
func (c *checkpointer) delete(t *testing.T, name string) {
	t.Helper()
	if err := os.RemoveAll(c.to.Path(name)); err != nil {
		t.Fatal(err)
	}
}

// mustRestore repairs the chain, and checks its newest checkpoint.
func (c *checkpointer) mustRestore(t *testing.T, want int) {
	t.Helper()
	if err := c.repair(t.Context()); err != nil {
		t.Fatal(err)
	}
	if n := restored(t, c.openChain(t), time.Time{}); n != want {
		t.Errorf("restored write %d, want %d", n, want)
	}
}

func TestDeletedCheckpointsAreReportedAndReplaced(t *testing.T) {
	for what, choose := range map[string]func([]retention.File) string{
		"all":    func([]retention.File) string { return "" },
		"first":  func(files []retention.File) string { return files[0].Path },
		"middle": func(files []retention.File) string { return files[len(files)/2].Path },
		"last":   func(files []retention.File) string { return files[len(files)-1].Path },
	} {
		t.Run(what, func(t *testing.T) {
			c := startWithHistory(t)
			c.delete(t, choose(c.archive.ownFiles()))
			c.mustRestore(t, 4)
			if c.archive.lost().IsZero() {
				t.Error("the loss is not reported")
			}
			c.rewrite(t, 5)
			c.copy(t)
			c.mustRestore(t, 5)
		})
	}
}

func TestARepairKeepsTheCheckpointsBeforeTheGap(t *testing.T) {
	c := startWithHistory(t)
	files := c.archive.ownFiles()
	c.delete(t, files[len(files)-2].Path)
	c.mustRestore(t, 4)
	if first, _ := c.openChain(t).Span(); !first.Equal(files[0].At) {
		t.Errorf("the first checkpoint is from %v, want %v", first, files[0].At)
	}
}

func TestAChainThatRestoresIsLeftAlone(t *testing.T) {
	c := startWithHistory(t)
	if err := c.snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	files := c.archive.ownFiles()
	c.delete(t, files[1].Path) // the snapshot repeats it
	c.mustRestore(t, 4)
	if after := c.archive.ownFiles(); len(after) != len(files)-1 || !c.archive.lost().IsZero() {
		t.Errorf("%d of %d files are left, loss at %v", len(after), len(files), c.archive.lost())
	}
}

func TestARegularSnapshotHidesNoLoss(t *testing.T) {
	c := startWithHistory(t)
	c.delete(t, c.archive.ownFiles()[0].Path)
	if err := c.snapshot(t.Context()); err != nil || c.archive.lost().IsZero() {
		t.Errorf("loss at %v, %v", c.archive.lost(), err)
	}
}

func TestALossThatThinningFindsIsRepairedAtOnce(t *testing.T) {
	c := start(t)
	c.archive.order.MaxBytes = 2_000_000
	c.mustRestore(t, 0) // the next check is not due
	c.delete(t, "")
	for n := 1; n <= 12; n++ {
		c.rewrite(t, n)
		c.copy(t)
	}
	c.mustRestore(t, 12)
}

func TestARepairWithoutRoomPausesCheckpoints(t *testing.T) {
	c := startWithHistory(t)
	c.delete(t, "")
	c.archive.order.MaxBytes = 100_000
	c.setFailure(c.repair(t.Context()))
	if !c.status.Paused {
		t.Errorf("status %+v", c.status)
	}
	c.archive.order.MaxBytes = 0
	c.mustRestore(t, 4)
}

// A child that has lost its staged files numbers its transactions from the newest file of level 0.
func TestANewChildMixesNoOldTransactionsWithItsOwn(t *testing.T) {
	c := startWithHistory(t)
	if err := errors.Join(c.snapshot(t.Context()), c.db.Close(t.Context()), c.clearState()); err != nil {
		t.Fatal(err)
	}
	c.delete(t, c.archive.folder+"/ltx/0")
	if err := errors.Join(c.prepare(t.Context()), c.openDatabase(slog.New(slog.DiscardHandler)), c.db.Open()); err != nil {
		t.Fatal(err)
	}
	c.copy(t)
	c.rewrite(t, 5)
	c.copy(t)
	c.mustRestore(t, 5)
	if c.archive.lost().IsZero() {
		t.Error("the loss is not reported")
	}
}

func TestALongChainInObjectStorageIsListedLessOften(t *testing.T) {
	a := &archive{own: make([]retention.File, 3900)}
	if got := a.checkInterval(); got != 2*time.Minute {
		t.Errorf("object storage: every %v", got)
	}
	a.local = true
	if got := a.checkInterval(); got != 30*time.Second {
		t.Errorf("directory: every %v", got)
	}
}
