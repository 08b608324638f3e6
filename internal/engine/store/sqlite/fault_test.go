package sqlite

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

func openInside(t testing.TB, cfg Config) *DB {
	t.Helper()
	tables, err := sqlfile.ParseSQL(testSchema)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Path = filepath.Join(t.TempDir(), "node.db")
	cfg.Fleet, cfg.Cluster, cfg.Node, cfg.Tables, cfg.Limits = "test", "region/iad", "w1", tables, Patient(cfg.Limits)
	db, err := Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	return db
}

// scriptLocked runs SQL on the writing connection, between transactions.
func scriptLocked(t testing.TB, db *DB, sql string) {
	t.Helper()
	if err := db.writer.locked(func() error { return db.writer.c.Script(sql) }); err != nil {
		t.Fatal(err)
	}
}

func bigRow(worker string, i int) store.Row {
	return store.Row{record.Of(worker), record.Of(fmt.Sprint("m", i)), record.Of(strings.Repeat("x", 40_000)), {}, {}}
}

func smallRow(worker string, i int64) store.Row {
	row := bigRow(worker, int(i))
	row[2] = record.Of(fmt.Sprint(i))
	return row
}

func (db *DB) putRow(t testing.TB, row store.Row) error {
	_, err := db.Update(t.Context(), func(x store.Tx) error { return x.Put("machines", row) })
	return err
}

// changesetOf is one of w2, with one row of it.
func changesetOf(t testing.TB, db *DB, v record.Sequence, row store.Row) record.Changeset {
	t.Helper()
	r, err := db.tables().ByName["machines"].Record(row, "")
	if err != nil {
		t.Fatal(err)
	}
	return record.Changeset{Incarnation: record.Incarnation{Node: record.Node(row[0].Data), Boot: 5, Bits: 1}, Sequence: v, Records: []record.Record{r}}
}

func positionOf(t testing.TB, db *DB) store.Position {
	t.Helper()
	s, err := db.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	return s.Position()
}

// A full disk refuses, withholds nothing, marks nothing received, and ends by
// itself.
func TestFullDiskIsAnErrorAndNothingElse(t *testing.T) {
	db := openInside(t, Config{})
	if err := db.putRow(t, bigRow("w1", 0)); err != nil {
		t.Fatal(err)
	}
	feed, err := db.Feed(positionOf(t, db))
	if err != nil {
		t.Fatal(err)
	}
	before := db.Received()
	scriptLocked(t, db, "PRAGMA max_page_count = 1") // as small as it is now
	var full sqlite3.Error
	if err := db.putRow(t, bigRow("w1", 1)); !errors.As(err, &full) || full.Code != sqlite3.ErrFull {
		t.Errorf("local write: %v", err)
	}
	c := changesetOf(t, db, 1, bigRow("w2", 1))
	if out, err := db.Push(t.Context(), []record.Changeset{c}); !errors.As(err, &full) || full.Code != sqlite3.ErrFull {
		t.Errorf("push: %v, %v", out, err)
	}
	if diff := cmp.Diff(before, db.Received()); diff != "" {
		t.Errorf("received changed (-before +after):\n%s", diff)
	}
	if db.withheld().all() != 0 || db.Failed() != nil {
		t.Errorf("%d withheld, failed: %v", db.withheld().all(), db.Failed())
	}
	if err := db.WriteError(); !errors.As(err, &full) {
		t.Errorf("the last write's error is %v", err)
	}
	scriptLocked(t, db, "PRAGMA max_page_count = 1000000")
	if err := db.putRow(t, bigRow("w1", 1)); err != nil {
		t.Errorf("local write with room again: %v", err)
	}
	out, err := db.Push(t.Context(), []record.Changeset{c})
	if err != nil || out[0].Status != store.Applied {
		t.Errorf("push with room again: %v, %v", out, err)
	}
	entries, err := feed.Next(t.Context())
	if err != nil || entries[0].Point != (record.Position{Incarnation: db.Incarnation(), Sequence: before.At("w1").Sequence + 1}) {
		t.Errorf("the first entry after the fault is %+v, %v", entries, err)
	}
}

// After an fsync error nobody knows what is durable.
func TestFailedFsyncEndsWrites(t *testing.T) {
	db := openInside(t, Config{})
	real := db.file.Fsync
	db.file.Fsync = func() error {
		return sqlite3.Error{Code: sqlite3.ErrIoErr, ExtendedCode: sqlite3.ErrIoErrFsync}
	}
	if err := db.putRow(t, bigRow("w1", 1)); !errors.Is(err, dbfile.ErrFsync) || db.Failed() == nil {
		t.Fatalf("a write that the disk did not confirm: %v; failed: %v", err, db.Failed())
	}
	db.file.Fsync = real
	if err := db.putRow(t, bigRow("w1", 2)); err == nil || !strings.Contains(err.Error(), "accepts no more writes") {
		t.Errorf("the next write: %v", err)
	}
	s, err := db.Snapshot(t.Context())
	if err != nil {
		t.Fatalf("reads go on: %v", err)
	}
	_ = s.Close()
}

func TestTransactionIsOverWhenItsFunctionIs(t *testing.T) {
	db := openInside(t, Config{})
	var kept store.Tx
	if _, err := db.Update(t.Context(), func(x store.Tx) error { kept = x; return nil }); err != nil {
		t.Fatal(err)
	}
	if err := kept.Put("machines", bigRow("w1", 1)); err == nil {
		t.Error("a transaction took a row after its end")
	}
}

func TestSnapshotThatPinsTheLogIsEnded(t *testing.T) {
	db := openInside(t, Config{Limits: Limits{Pin: 20 * time.Millisecond}})
	if err := db.putRow(t, bigRow("w1", 1)); err != nil {
		t.Fatal(err)
	}
	s, err := db.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for {
		_, err := s.Received()
		if errors.Is(err, errExpired) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for db.file.Inside.Busy() > 0 {
		if _, err := s.Withheld(); !errors.Is(err, errExpired) {
			t.Fatal(err)
		}
	}
}

// A peer that takes long for an answer gets it whole, unless the log grows too long.
func TestAnAnswerLastsAsLongAsItsPeerTakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openInside(t, Config{Durability: OS})
		for i := range int64(3) {
			if err := db.putRow(t, smallRow("w1", i)); err != nil {
				t.Fatal(err)
			}
		}
		s, err := db.Snapshot(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		a, err := s.Answer(store.Question{Node: "w1"})
		for range 3 {
			if err == nil {
				_, err = a.Next(1)
			}
			time.Sleep(db.cfg.Limits.Pin + time.Second)
		}
		if err != nil {
			t.Errorf("a slow peer: %v", err)
		}
		if err := errors.Join(db.writer.locked(func() error { db.file.Log.Max = 1; return nil }), db.putRow(t, smallRow("w1", 3))); err != nil {
			t.Fatal(err)
		}
		time.Sleep(db.cfg.Limits.Pin)
		if _, err := a.Next(1); !errors.Is(err, errExpired) {
			t.Errorf("with a log that is too long: %v", err)
		}
	})
}

// Peers' records that come without a pause are made to leave some.
func TestLogDoesNotGrowWithoutEnd(t *testing.T) {
	db := openInside(t, Config{Durability: OS})
	const versions, rows = 100, 20
	for v := range versions {
		c := changesetOf(t, db, record.Sequence(v+1), bigRow("w2", 0))
		c.Records = nil
		for i := range rows {
			row := bigRow("w2", (v*rows+i)%30)
			row[2] = record.Of(strings.Repeat(string(rune('a'+v%26)), 40_000))
			c.Records = append(c.Records, changesetOf(t, db, 1, row).Records...)
		}
		if out, err := db.Push(t.Context(), []record.Changeset{c}); err != nil || out[0].Status != store.Applied {
			t.Fatal(out, err)
		}
	}
	// 160 MB were written, half of them over a table of 1.2 MB.
	if size := db.file.Log.Size(); size > 2*dbfile.WaitAbove {
		t.Errorf("the log has %d MiB", size>>20)
	}
}

// Who reads positions goes through the entries of the log that came after they
// were written down: those are few.
func TestPositionsAreWrittenDownNowAndThen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openInside(t, Config{Durability: OS})
		for i := range int64(trimEvery) {
			if err := db.putRow(t, smallRow("w1", i%10+i<<20)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(idleEvery + time.Second)
		if err := db.writer.locked(func() error {
			saved, err := value(db.writer.c, valueSaved)
			if last := int64(db.writer.st.last); saved < last {
				t.Errorf("written down as of entry %d of %d", saved, last)
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
		agrees(t, db)
	})
}

// What a node may have withheld is capped. Others go on, and so does it once
// there is room.
func TestWithheldBytesOfAWriterAreCapped(t *testing.T) {
	db := openInside(t, Config{})
	db.merger.maxWithheld = 100_000
	send := func(node string, v record.Sequence) store.Outcome {
		t.Helper()
		c := changesetOf(t, db, v, bigRow(node, int(v)))
		if node == "w2" {
			c.Records[0].Table = 999 // nobody knows it
		}
		out, err := db.Push(t.Context(), []record.Changeset{c})
		if err != nil {
			t.Fatal(err)
		}
		return out[0]
	}
	for v := record.Sequence(1); v <= 3; v++ {
		if out := send("w2", v); out.Withheld != 1 {
			t.Errorf("version %d: %+v", v, out)
		}
	}
	if out := send("w2", 4); out.Status != store.Refused || out.Err == nil {
		t.Errorf("over the cap: %+v", out)
	}
	if out := send("w3", 1); out.Status != store.Applied || out.Withheld != 0 {
		t.Errorf("another node: %+v", out)
	}
	if at := db.At("w2"); at.Sequence != 3 {
		t.Errorf("a refused changeset counts as received: %v", at)
	}
	if got := db.Stats().OverWithheld; !slices.Equal(got, []record.Node{"w2"}) {
		t.Errorf("over the cap are %q", got)
	}
	s, err := db.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	list, err := s.Withheld()
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Discard(t.Context(), list[0].Hash); err != nil {
		t.Fatal(err)
	}
	if out := send("w2", 4); out.Status != store.Applied {
		t.Errorf("with room again: %+v", out)
	}
}

func TestLateRecordsDoNotPutTheirWriterOverTheCap(t *testing.T) {
	db := openInside(t, Config{})
	db.merger.maxWithheld = 1000
	late := changesetOf(t, db, 1, bigRow("w2", 1))
	err := db.writer.write(mode{}, func(w *work) error {
		id, err := w.incarnationID(late.Incarnation)
		if err != nil {
			return err
		}
		return w.setAside(late.Records[0], &source{at: late.Position(), id: id})
	})
	if err != nil {
		t.Fatal(err)
	}
	out, err := db.Push(t.Context(), []record.Changeset{changesetOf(t, db, 1, bigRow("w2", 2))})
	if err != nil || out[0].Status != store.Applied {
		t.Fatalf("the writer's next changeset: %+v, %v", out, err)
	}
	if s := db.Stats(); s.Withheld != 1 || len(s.OverWithheld) > 0 {
		t.Errorf("%d records are withheld, and over the cap are %q; want 1 and nobody", s.Withheld, s.OverWithheld)
	}
}

func TestSnapshotCallsMayBeNested(t *testing.T) {
	db := openInside(t, Config{})
	for i := range 3 {
		if err := db.putRow(t, bigRow("w1", i)); err != nil {
			t.Fatal(err)
		}
	}
	s, err := db.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	err = s.Scan("machines", nil, func(store.Row, record.Position, int64) error {
		return s.Scan("machines", nil, func(store.Row, record.Position, int64) error {
			n++
			return s.Close() // its end waits for the calls in progress
		})
	})
	if err != nil && !errors.Is(err, store.ErrClosed) || n == 0 {
		t.Errorf("%d inner rows, %v", n, err)
	}
	if _, err := s.Received(); !errors.Is(err, store.ErrClosed) {
		t.Errorf("after its end: %v", err)
	}
	if db.file.Inside.Busy() != 0 {
		t.Errorf("%d connections are still out", db.file.Inside.Busy())
	}
}

// SQLite may roll a transaction back by itself, say on a full disk. Whoever does not hear
// of that writes nothing outside of it, and the store goes on.
func TestNothingRunsOutsideOfATransactionThatWasRolledBack(t *testing.T) {
	db := openInside(t, Config{})
	for i := range int64(2) {
		if err := db.putRow(t, smallRow("w1", i)); err != nil {
			t.Fatal(err)
		}
	}
	before := db.Received().Digest()
	_, err := db.Update(t.Context(), func(x store.Tx) error {
		w := x.(*tx).work
		_ = x.Put("machines", smallRow("w1", 2))
		_ = w.c.Exec(`INSERT OR ROLLBACK INTO _fb_local_identity SELECT * FROM _fb_local_identity`)
		_ = x.Put("machines", smallRow("w1", 3))
		_ = w.c.Script(`DELETE FROM machines`)
		return nil
	})
	if !errors.Is(err, dbfile.ErrUndone) {
		t.Errorf("a write without its transaction: %v", err)
	}
	if n := db.Stats().Rows["machines"]; n != 2 || db.Received().Digest() != before {
		t.Errorf("it left %d rows, and %v", n, db.Received())
	}
	if err := db.putRow(t, smallRow("w1", 4)); err != nil {
		t.Error(err)
	}
}
