//go:build integration

package sqlite_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// holdLog keeps a read transaction of another program open until its input
// ends.
func holdLog(t *testing.T, path string) (end func()) {
	t.Helper()
	bin := need.Program(t, "sqlite3")
	cmd := exec.Command(bin, "-batch", path)
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(in, "BEGIN; SELECT count(*) FROM machines;\n"); err != nil {
		t.Fatal(err)
	}
	if _, err := out.Read(make([]byte, 16)); err != nil { // it has its snapshot
		t.Fatal(err)
	}
	return func() { in.Close(); _, _ = io.Copy(io.Discard, out); _ = cmd.Wait() }
}

// A program that holds the log is named; past the limit peers' records wait
// and local writes go on; when it has gone all goes on by itself.
func TestForeignReaderThatHoldsTheLogIsNamed(t *testing.T) {
	var log logged
	path := filepath.Join(t.TempDir(), "node.db")
	db := openAt(t, path, sqlite.Config{Logger: log.logger(), Limits: sqlite.Limits{WAL: 1 << 20}})
	db.AlarmAt(256 << 10)
	put(t, db, machine("w1", "m", "web"))
	release := holdLog(t, path)
	defer release()
	for i := 0; !db.Stats().Paused; i++ {
		put(t, db, machine("w1", fmt.Sprint("m", i), strings.Repeat("x", 30_000)))
	}
	waits := make(chan error, 1)
	go func() {
		_, err := db.Push(t.Context(), []record.Changeset{pushed(record.Incarnation{Node: "w2", Boot: 5, Bits: 1}, 1, machineRecord("w2", "m", "web"))})
		waits <- err
	}()
	var who []string
	until(t, "the reader is named", func() bool { who = db.Stats().Pinned; return len(who) > 0 })
	if !strings.Contains(who[0], "sqlite3") {
		t.Errorf("named: %v", who)
	}
	until(t, "the log says so", func() bool { return strings.Contains(log.String(), "(sqlite3)") })
	put(t, db, machine("w1", "local", "web"))
	select {
	case err := <-waits:
		t.Errorf("a peer's record did not wait: %v", err)
	default:
	}
	release()
	if err := <-waits; err != nil {
		t.Errorf("the peer's record: %v", err)
	}
	until(t, "nobody is named any more", func() bool { return len(db.Stats().Pinned) == 0 && !db.Stats().Paused })
}

// Another program reads the tables under their names while the node writes,
// each time a whole transaction, and cannot write to what is replicated.
func TestOtherProgramsMayReadAndNotWrite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.db")
	db := openAt(t, path, sqlite.Config{})
	put(t, db, machine("w1", "a", "0"), machine("w1", "b", "0"))
	ctx, stop := context.WithCancel(t.Context())
	written := make(chan error, 1)
	go func() {
		for i := 1; ctx.Err() == nil; i++ {
			app := fmt.Sprint(i)
			_, err := db.Update(t.Context(), func(x store.Tx) error {
				return errors.Join(x.Put("machines", machine("w1", "a", app)), x.Put("machines", machine("w1", "b", app)))
			})
			if err != nil {
				written <- err
				return
			}
		}
		written <- nil
	}()
	for range 20 {
		out, err := shell(t, path, "SELECT a.app = b.app FROM machines a, machines b WHERE a.id = 'a' AND b.id = 'b'")
		if err != nil || strings.TrimSpace(out) != "1" {
			t.Errorf("read by the shell: %q, %v", out, err)
		}
	}
	for _, sql := range []string{
		"UPDATE machines SET app = 'forged'", "DELETE FROM machines", "INSERT INTO machines (worker, id, app) VALUES ('w2', 'x', 'web')",
		"INSERT OR REPLACE INTO machines (worker, id, app) VALUES ('w1', 'a', 'forged')",
	} {
		if out, err := shell(t, path, sql); err == nil || !strings.Contains(out, "_fb_") {
			t.Errorf("%s: %q, %v", sql, out, err)
		}
	}
	stop()
	if err := <-written; err != nil {
		t.Errorf("a write meanwhile: %v", err)
	}
	same(t, "rows that were forged", []store.Row(nil), query(t, db, "SELECT id FROM machines WHERE app = 'forged' OR worker = 'w2'"))
	sound(t, db)
	if out, err := shell(t, path, "SELECT * FROM machines WHERE id = 'a'"); err != nil || cmp.Equal(strings.Count(out, "|"), 0) {
		t.Errorf("%q, %v", out, err)
	}
}
