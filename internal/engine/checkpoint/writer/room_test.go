package writer

import (
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/retention"
	"github.com/firebreak-dev/firebreak/internal/host/system/mount"
)

// rewrite replaces the 200 kB of a table, and marks its row with a number. It stages that checkpoint.
func (c *checkpointer) rewrite(t *testing.T, n int) {
	t.Helper()
	const script = "CREATE TABLE IF NOT EXISTS r (id INTEGER PRIMARY KEY, n, b); REPLACE INTO r VALUES (1, ?, randomblob(200000))"
	_, err := c.db.SQLDB().ExecContext(t.Context(), script, n)
	if err = errors.Join(err, c.writeBackLog(t.Context())); err != nil {
		t.Fatal(err)
	}
}

func (c *checkpointer) openChain(t *testing.T) *chain.Chain {
	t.Helper()
	files, err := chain.Open(t.Context(), c.to, c.archive.folder)
	if err == nil {
		err = files.ReadAll(t.Context(), nil)
	}
	if err != nil || len(files.Damage()) > 0 {
		t.Fatal(err, files.Damage())
	}
	return files
}

// restored restores a moment, checks the database, and returns the number that rewrite has written.
func restored(t *testing.T, files *chain.Chain, at time.Time) (n int) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "x.db")
	if _, err := files.Restore(t.Context(), at, path, nil); err != nil {
		t.Fatal(err)
	}
	db, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var check string
	if err := db.QueryRow("PRAGMA integrity_check").Scan(&check); err != nil || check != "ok" {
		t.Fatal(check, err)
	}
	_ = db.QueryRow("SELECT n FROM r").Scan(&n) // the first checkpoints have no table
	return n
}

func TestThinnedCheckpointsFitAndRestore(t *testing.T) {
	c := start(t)
	const limit = 2_000_000
	c.archive.order.MaxBytes = limit
	for n := 1; n <= 25; n++ {
		c.rewrite(t, n)
		c.copy(t)
		listed, err := c.to.List(t.Context(), "w1")
		var size int64
		for _, f := range listed {
			size += f.Size
		}
		if err != nil || size > limit || c.archive.stagedBytes() > 500_000 {
			t.Fatalf("after %d writes: %d bytes stored, %d staged, %v", n, size, c.archive.stagedBytes(), err)
		}
	}
	files := c.openChain(t)
	for _, f := range c.archive.ownFiles() {
		restored(t, files, f.At)
	}
	gaps := files.Thinned()
	if len(gaps) == 0 || restored(t, files, time.Time{}) != 25 {
		t.Fatalf("thinned: %v", gaps)
	}
	if g := gaps[0]; restored(t, files, g.Before.Add(-time.Millisecond)) != restored(t, files, g.After) {
		t.Errorf("there is a checkpoint in %v", g)
	}
}

func TestCheckpointsPauseOnAFullDiskAndResume(t *testing.T) {
	c := start(t)
	free := int64(20e6)
	c.archive.spaceOf = func(string) mount.Space { return mount.Space{Size: 100e6, Free: free} }
	c.rewrite(t, 1)
	c.setFailure(c.db.Replica.Sync(t.Context()))
	if !c.status.Paused || !strings.Contains(c.status.Failure, "has 20.0 MB free") {
		t.Errorf("status %+v", c.status)
	}
	if err := c.checkDiskSpace(); err != nil {
		t.Errorf("the staged files may wait, but: %v", err)
	}
	free = 5e6
	if err := c.checkDiskSpace(); !errors.Is(err, errNewChain) {
		t.Errorf("the node needs the space of the staged files, but: %v", err)
	}
	free = 50e6
	c.copy(t)
	if n := restored(t, c.openChain(t), time.Time{}); n != 1 {
		t.Errorf("restored write %d", n)
	}
}

func TestALimitThatIsTooSmallIsNamed(t *testing.T) {
	c := start(t)
	c.archive.order.MaxBytes = 100_000
	c.rewrite(t, 1)
	c.setFailure(c.db.Replica.Sync(t.Context()))
	if !c.status.Paused || !strings.Contains(c.status.Failure, "their limit is 0.1 MB") {
		t.Errorf("status %+v", c.status)
	}
	c.archive.order.MaxBytes = 1_000_000
	c.copy(t)
}

func TestAFailedMergeRemovesNothing(t *testing.T) {
	c := start(t)
	for n := range 2 {
		c.rewrite(t, n)
		c.copy(t)
	}
	files := c.archive.ownFiles()
	if err := os.Truncate(c.to.Path(files[1].Path), files[1].Size-10); err != nil {
		t.Fatal(err)
	}
	err := c.archive.apply(t.Context(), retention.Step{Merge: files, Level: chain.ThinnedLevel, Remove: files}, nil)
	if after := c.archive.ownFiles(); err == nil || len(after) != len(files) || !after[0].Stuck {
		t.Errorf("%v, and left: %v", err, after)
	}
}

func TestASnapshotRestoresAlone(t *testing.T) {
	c := start(t)
	c.rewrite(t, 1)
	if err := c.snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(c.to.Path(c.archive.folder + "/ltx/0")); err != nil {
		t.Fatal(err)
	}
	if n := restored(t, c.openChain(t), time.Time{}); n != 1 {
		t.Errorf("restored write %d", n)
	}
}

func TestLeftoversOfACrashAreRemoved(t *testing.T) {
	c := start(t)
	left := c.to.Path("w1/3-0000000000000000/send-1.tmp")
	if err := errors.Join(os.MkdirAll(filepath.Dir(left), 0o700), os.WriteFile(left, nil, 0o600), c.prepare(t.Context())); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(left); err == nil {
		t.Error("the file is still there")
	}
}
