package writer

import (
	"database/sql"
	"errors"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/address"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/retention"
)

// node opens the database as the node does, so that the WAL outlives a child. It returns a
// function that runs a script.
func (c *checkpointer) node(t *testing.T) func(script string) {
	t.Helper()
	db, err := sql.Open("sqlite", c.order.Database)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	db.SetMaxOpenConns(1) // a transaction may span scripts
	run := func(script string) {
		t.Helper()
		if _, err := db.ExecContext(t.Context(), script); err != nil {
			t.Fatal(err)
		}
	}
	run("PRAGMA wal_autocheckpoint = 0; SELECT * FROM sqlite_schema")
	return run
}

// kill ends a child without a last checkpoint.
func (c *checkpointer) kill(t *testing.T) {
	t.Helper()
	close(c.giveUpStorage)
	_ = c.db.Close(t.Context()) // it reports the interruption
}

// next returns the child that follows c, before its first checkpoint.
func (c *checkpointer) next(t *testing.T) *checkpointer {
	t.Helper()
	to, err := address.Parse(c.order.To)
	if err != nil {
		t.Fatal(err)
	}
	next := newCheckpointer(c.order, to)
	if err := errors.Join(next.prepare(t.Context()), next.openDatabase(slog.New(slog.DiscardHandler)), next.db.Open()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { next.kill(t) })
	return next
}

// ageBy applies all steps that are due after some time.
func (c *checkpointer) ageBy(t *testing.T, d time.Duration) {
	t.Helper()
	for {
		step := retention.Age(c.archive.ownFiles(), time.Now().Add(d), math.MaxInt64)
		if step.IsZero() {
			return
		}
		if err := c.archive.apply(t.Context(), step, c.db.LTXPath); err != nil {
			t.Fatal(err)
		}
	}
}

func TestANewChildContinuesAChainOfAnyShape(t *testing.T) {
	thin := func(from int) func(*testing.T, *checkpointer) {
		return func(t *testing.T, c *checkpointer) {
			files := c.archive.ownFiles()
			files = files[from : len(files)-1]
			if err := c.archive.apply(t.Context(), retention.Step{Merge: files, Level: chain.ThinnedLevel, Remove: files}, nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	for shape, change := range map[string]func(*testing.T, *checkpointer){
		"unchanged":              func(*testing.T, *checkpointer) {},
		"merged":                 func(t *testing.T, c *checkpointer) { c.ageBy(t, 3*time.Hour) },
		"thinned from the start": thin(0),
		"thinned in the middle":  thin(2),
		"expired": func(t *testing.T, c *checkpointer) {
			if err := c.snapshot(t.Context()); err != nil {
				t.Fatal(err)
			}
			c.ageBy(t, 25*time.Hour)
		},
	} {
		t.Run(shape, func(t *testing.T) {
			c := startWithHistory(t)
			node := c.node(t)
			change(t, c)
			before := c.archive.ownFiles()
			node("UPDATE r SET n = n + 1")
			if err := c.stageLog(t.Context()); err != nil { // staged, but not stored
				t.Fatal(err)
			}
			c.kill(t)
			node("CREATE TABLE unseen (x)")

			c = c.next(t)
			c.copy(t)
			c.mustRestore(t, 5)
			last := retention.Newest(before)
			added := slices.DeleteFunc(c.archive.ownFiles(), func(f retention.File) bool {
				return slices.ContainsFunc(before, func(old retention.File) bool { return old.Path == f.Path })
			})
			for _, f := range added {
				last++
				if f.Level != 0 || f.From != last || f.To != last || f.Size > 100_000 {
					t.Errorf("stored %s, want a small file of level 0 with transaction %d", f.Path, last)
				}
			}
			if len(added) != 2 || !c.archive.lost().IsZero() {
				t.Errorf("stored %d files, want 2; loss at %v", len(added), c.archive.lost())
			}
		})
	}
}

// interruptions end a child so that the next one must copy the whole database. Each writes number 5
// while no child runs.
var interruptions = map[string]func(t *testing.T, c *checkpointer, node func(string)){
	// The restart leaves the last copied page of the old WAL in place, so that page proves nothing.
	"the log has restarted": func(_ *testing.T, _ *checkpointer, node func(string)) {
		node("UPDATE r SET n = 5; PRAGMA wal_checkpoint(PASSIVE); CREATE TABLE later (x)")
	},
	"the log restarts with the next write": func(_ *testing.T, _ *checkpointer, node func(string)) {
		node("UPDATE r SET n = 5; PRAGMA wal_checkpoint(PASSIVE)")
	},
	"the log is empty": func(_ *testing.T, _ *checkpointer, node func(string)) {
		node("UPDATE r SET n = 5; PRAGMA wal_checkpoint(TRUNCATE)")
	},
	"the staged files are gone": func(t *testing.T, c *checkpointer, node func(string)) {
		node("UPDATE r SET n = 5")
		if err := c.clearState(); err != nil {
			t.Fatal(err)
		}
	},
}

func TestANewChildCopiesWhatItMissedWithoutTheWriteLock(t *testing.T) {
	for what, interrupt := range interruptions {
		t.Run(what, func(t *testing.T) {
			c := startWithHistory(t)
			node := c.node(t)
			before := c.archive.ownFiles()
			c.kill(t)
			interrupt(t, c, node)

			c = c.next(t)
			if err := c.ensureBase(t.Context()); err != nil {
				t.Fatal(err)
			}
			node("PRAGMA wal_checkpoint(PASSIVE); CREATE TABLE meanwhile (x); BEGIN IMMEDIATE")
			c.copy(t)
			node("COMMIT")
			c.mustRestore(t, 5)
			for _, f := range c.archive.ownFiles()[len(before):] {
				if f.Level != 0 || f.From <= retention.Newest(before) {
					t.Errorf("stored %s after transaction %d", f.Path, retention.Newest(before))
				}
			}
		})
	}
}

func TestTheWholeDatabaseIsStagedDuringAWrite(t *testing.T) {
	c := startWithHistory(t)
	node := c.node(t)
	c.kill(t)
	c.delete(t, "")
	if err := c.clearState(); err != nil {
		t.Fatal(err)
	}
	c = c.next(t)
	salts, err := c.pinLog(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	node("BEGIN IMMEDIATE; UPDATE r SET n = 5")
	if err := errors.Join(c.stageDatabase(t.Context(), 1, salts), c.db.Replica.Sync(t.Context())); err != nil {
		t.Fatal(err)
	}
	c.mustRestore(t, 4)
	node("COMMIT")
	c.copy(t)
	c.mustRestore(t, 5)
}

func TestASnapshotFirstStoresTheFirstStagedFile(t *testing.T) {
	c := startWithHistory(t)
	c.kill(t)
	c.delete(t, "")
	if err := c.clearState(); err != nil {
		t.Fatal(err)
	}
	c = c.next(t)
	if err := errors.Join(c.stageLog(t.Context()), c.storeSnapshot(t.Context())); err != nil {
		t.Fatal(err)
	}
	files := c.archive.ownFiles()
	first, last := files[0], files[len(files)-1]
	if first.Level != 0 || first.To != 1 || last.Level != chain.SnapshotLevel {
		t.Errorf("stored %s first, and %s last", first.Path, last.Path)
	}
	c.mustRestore(t, 4)
}

func TestAMissingDatabaseIsAnError(t *testing.T) {
	c := start(t)
	c.kill(t)
	if err := os.Remove(c.order.Database); err != nil {
		t.Fatal(err)
	}
	if err := c.next(t).stageLog(t.Context()); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v", err)
	}
}
