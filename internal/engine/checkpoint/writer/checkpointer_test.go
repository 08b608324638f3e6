package writer

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/address"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/retention"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// start returns a checkpointer for a new database that Litestream has opened.
// Litestream's background tasks do not run, because they could delay a WAL
// checkpoint.
func start(t *testing.T) *checkpointer {
	t.Helper()
	dir := t.TempDir()
	o := checkpoint.Order{Database: filepath.Join(dir, "node.db"), To: filepath.Join(dir, "copies"), Writer: record.Incarnation{Node: "w1", Boot: 7}, State: filepath.Join(dir, "state"), Every: time.Hour, Patience: time.Minute}
	if err := os.WriteFile(o.Database, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	to, err := address.Parse(o.To)
	if err != nil {
		t.Fatal(err)
	}
	c := newCheckpointer(o, to)
	if err := c.openDatabase(slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	if err := c.db.Open(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.db.Close(context.Background()) })
	c.copy(t)
	return c
}

// copy copies everything up to the end of the WAL.
func (c *checkpointer) copy(t *testing.T) {
	t.Helper()
	if err := errors.Join(c.stageLog(t.Context()), c.db.Replica.Sync(t.Context())); err != nil {
		t.Fatal(err)
	}
}

// write commits rows with this many incompressible bytes.
func (c *checkpointer) write(t *testing.T, bytes int) {
	t.Helper()
	b := make([]byte, 100_000)
	for i := range b {
		b[i] = byte(rand.Uint32())
	}
	if _, err := c.db.SQLDB().ExecContext(t.Context(), "CREATE TABLE IF NOT EXISTS t (b)"); err != nil {
		t.Fatal(err)
	}
	for n := 0; n < bytes; n += len(b) {
		if _, err := c.db.SQLDB().ExecContext(t.Context(), "INSERT INTO t VALUES (?)", b); err != nil {
			t.Fatal(err)
		}
	}
}

// index reads the header of the WAL index: the number of pages in the WAL, and
// how many of them were written to the database. See
// https://www.sqlite.org/walformat.html.
func (c *checkpointer) index(t *testing.T) (pages, moved uint32) {
	t.Helper()
	b, err := os.ReadFile(c.order.Database + "-shm")
	if err != nil {
		t.Fatal(err)
	}
	return binary.NativeEndian.Uint32(b[16:]), binary.NativeEndian.Uint32(b[96:])
}

// While Litestream holds the write lock to write back the WAL, the node's
// writes wait.
func TestTheLogIsMovedBeforeWritesWaitForIt(t *testing.T) {
	c := start(t)
	c.write(t, logStep)
	c.copy(t)
	before, _ := c.index(t)
	if err := c.writeBackLog(t.Context()); err != nil {
		t.Fatal(err)
	}
	if pages, moved := c.index(t); moved < before || pages > before+5 {
		t.Errorf("of %d pages %d were moved, and the log has %d", before, moved, pages)
	}
	if err := c.shortenLog(t.Context()); err != nil {
		t.Fatal(err)
	}
	if pages, _ := c.index(t); pages > 5 {
		t.Errorf("the log has not started over: %d pages", pages)
	}
	c.write(t, 1)
	c.copy(t)
	files, err := chain.Open(t.Context(), c.to, chain.Folder(c.order.Writer))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := files.Restore(t.Context(), time.Time{}, filepath.Join(t.TempDir(), "x.db"), nil); err != nil {
		t.Error(err)
	}
}

func TestOnlyARemovalOfTheSameKindEndsTheAlarm(t *testing.T) {
	c, refused := start(t), errors.New("refused")
	expect := func(files []retention.File, want string) {
		t.Helper()
		if err := c.archive.remove(t.Context(), files); err != nil || c.status.Kept != want {
			t.Errorf("after the removal of %d files: %q, %v", len(files), c.status.Kept, err)
		}
	}
	one := []retention.File{{Path: "w1/old"}}
	_ = c.recordRemoval(t.Context(), oldFiles, refused)
	expect(nil, "refused")
	expect(one, "")
	_ = c.recordRemoval(t.Context(), oldChains, refused)
	expect(one, "refused")
}
