package sqlite

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// together runs writes that have all waited for the lock, in this order, and
// returns their errors and under how many commits they were.
func together(t *testing.T, db *DB, writes ...func() error) (errs []error, commits uint64) {
	t.Helper()
	errs = make([]error, len(writes))
	var over sync.WaitGroup
	lockAheadOfTender(db)
	db.writer.groupTime = time.Hour // on a busy machine a write may take longer than it has
	before := db.writer.commits.Load()
	for i, write := range writes {
		over.Go(func() { errs[i] = write() })
		for asleep("writeOnce") <= i {
			runtime.Gosched()
		}
	}
	db.writer.lock.Unlock()
	over.Wait()
	return errs, db.writer.commits.Load() - before
}

// lockAheadOfTender takes the write lock, with the tender as the first in line. It
// rests for a second after its turn; one that came amid writes would end their
// transaction.
func lockAheadOfTender(db *DB) {
	db.writer.lock.Lock()
	db.tender.wake()
	for asleep("(*tender).tend(") == 0 {
		runtime.Gosched()
	}
	select {
	case <-db.tender.kick: // it came by itself, and would come again at once
	default:
	}
}

// asleep is how many goroutines in a function wait for a lock, in line: one that
// still tries to get it would be first.
func asleep(in string) (n int) {
	buf := make([]byte, 1<<20)
	for stack := range strings.SplitSeq(string(buf[:runtime.Stack(buf, true)]), "\n\n") {
		if state, _, _ := strings.Cut(stack, "\n"); strings.Contains(state, "[sync.Mutex.Lock") && strings.Contains(stack, in) {
			n++
		}
	}
	return n
}

// putsOf writes a row of each number, and takes down which changeset it was.
func putsOf(t *testing.T, db *DB, points []record.Position, from int) (writes []func() error) {
	for i := range points {
		writes = append(writes, func() error {
			c, err := db.Update(t.Context(), func(x store.Tx) error { return x.Put("machines", smallRow("w1", int64(from+i))) })
			points[i] = c.Point
			return err
		})
	}
	return writes
}

// heard are the rows of this node's changesets, as those who listen are told.
func heard(t *testing.T, db *DB) *[]string {
	var out []string
	db.OnCommit(func(c record.Changeset) {
		for _, r := range c.Records {
			cols, err := r.Key.Columns()
			if err != nil {
				t.Error(err)
				return
			}
			out = append(out, fmt.Sprint(c.Sequence, cols[1].Data))
		}
	})
	return &out
}

func rowsOf(t *testing.T, db *DB, sql string) string {
	t.Helper()
	got := ""
	if _, err := db.Query(t.Context(), Query{SQL: sql}, func(_ []string, r store.Row) error {
		for _, v := range r {
			got += v.Data
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return got
}

const allRows = "SELECT id || '=' || app || ' ' FROM machines ORDER BY length(id), id"

// agrees fails unless the state in memory is the one that the file has.
func agrees(t *testing.T, db *DB) {
	t.Helper()
	if err := db.writer.locked(func() error {
		st, err := loadState(db.writer.c)
		if err != nil {
			return err
		}
		if diff := cmp.Diff(st.have, db.writer.st.have); diff != "" || st.last != db.writer.st.last || st.withheld != db.writer.st.withheld || st.lastID != db.writer.st.lastID {
			t.Errorf("the state is not the file's: entry %d and %d, start %d and %d\n%s", st.last, db.writer.st.last, st.lastID, db.writer.st.lastID, diff)
		}
		if diff := cmp.Diff(db.writer.st.have, db.Received()); diff != "" {
			t.Errorf("what others are told is not the state:\n%s", diff)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

func TestWritesThatWaitShareACommit(t *testing.T) {
	db := openInside(t, Config{})
	told, first := heard(t, db), db.At("w1").Sequence+1
	points := make([]record.Position, 10)
	feed, err := db.Feed(positionOf(t, db))
	if err != nil {
		t.Fatal(err)
	}
	errs, commits := together(t, db, putsOf(t, db, points, 0)...)
	if err := errors.Join(errs...); err != nil || commits != 1 {
		t.Fatalf("%d commits, %v", commits, err)
	}
	var want []string
	for i := range points {
		want = append(want, fmt.Sprint(first+record.Sequence(i), "m", i))
		if points[i].Sequence != first+record.Sequence(i) {
			t.Errorf("write %d is %v", i, points[i])
		}
	}
	if diff := cmp.Diff(want, *told); diff != "" {
		t.Errorf("told (-want +got):\n%s", diff)
	}
	entries, err := feed.Next(t.Context())
	if err != nil || len(entries) != len(points) || entries[9].Point != points[9] {
		t.Errorf("%d entries, %v", len(entries), err)
	}
	agrees(t, db)
}

// What ends one write of a shared transaction ends no other.
func TestWriteThatFailsUndoesNoOther(t *testing.T) {
	mine := errors.New("mine")
	cancelled, cancel := context.WithCancel(t.Context())
	put := func(db *DB, ctx context.Context, then func() error) error {
		_, err := db.Update(ctx, func(x store.Tx) error {
			return errors.Join(x.Put("machines", smallRow("w1", 100)), then())
		})
		return err
	}
	for name, c := range map[string]struct {
		bad     func(db *DB) error
		want    error
		commits uint64
	}{
		"an error": {func(db *DB) error { return put(db, t.Context(), func() error { return mine }) }, mine, 1},
		"a panic": {func(db *DB) (err error) {
			defer func() { err = recover().(error) }()
			return put(db, t.Context(), func() error { panic(mine) })
		}, mine, 2},
		"the end of its goroutine": {func(db *DB) error {
			var over sync.WaitGroup
			over.Go(func() { _ = put(db, t.Context(), func() error { runtime.Goexit(); return nil }) })
			over.Wait()
			return mine
		}, mine, 2},
		"a caller who is gone": {func(db *DB) error {
			cancel()
			return put(db, cancelled, func() error { return nil })
		}, context.Canceled, 1},
		"the end of the transaction": {func(db *DB) error {
			return db.writer.write(mode{}, func(w *work) error { return errors.Join(w.c.Script("ROLLBACK"), mine) })
		}, mine, 5},
	} {
		t.Run(name, func(t *testing.T) {
			db := openInside(t, Config{Durability: OS})
			for place := range 3 { // first, in the midst and last
				told := heard(t, db)
				points := make([]record.Position, 4)
				writes := putsOf(t, db, points, 10*place)
				at := min(2*place, 4)
				writes = append(writes[:at:at], append([]func() error{func() error { return c.bad(db) }}, writes[at:]...)...)
				errs, commits := together(t, db, writes...)
				for i, err := range errs {
					if i == at && !errors.Is(err, c.want) || i != at && err != nil {
						t.Errorf("write %d of %d: %v", i, len(errs), err)
					}
				}
				if commits == 0 || commits > c.commits {
					t.Errorf("%d commits, want at most %d", commits, c.commits)
				}
				if len(*told) != 4 {
					t.Errorf("told %q", *told)
				}
				agrees(t, db)
			}
			want := "m0=0 m1=1 m2=2 m3=3 m10=10 m11=11 m12=12 m13=13 m20=20 m21=21 m22=22 m23=23 "
			if got := rowsOf(t, db, allRows); got != want {
				t.Errorf("rows %q", got)
			}
		})
	}
}

// A commit that fails fails all that it was for, and leaves nothing: no row, no
// entry, no position.
func TestFailedCommitIsToldToAllAndLeavesNothing(t *testing.T) {
	db := openInside(t, Config{Durability: OS})
	told := heard(t, db)
	if err := db.putRow(t, smallRow("w1", 0)); err != nil {
		t.Fatal(err)
	}
	before := db.Received()
	var refuse atomic.Bool
	refuse.Store(true)
	if err := db.writer.locked(func() error {
		db.writer.c.Driver.RegisterCommitHook(func() int {
			if refuse.Load() {
				return 1
			}
			return 0
		})
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	theirs := []record.Changeset{changesetOf(t, db, 1, smallRow("w2", 7))}
	writes := append(putsOf(t, db, make([]record.Position, 3), 10), func() error {
		_, err := db.Push(t.Context(), theirs)
		return err
	})
	errs, _ := together(t, db, writes...)
	for i, err := range errs {
		if err == nil {
			t.Errorf("write %d was acknowledged", i)
		}
	}
	if diff := cmp.Diff(before, db.Received()); diff != "" || len(*told) != 1 {
		t.Errorf("told %q; received (-before +after):\n%s", *told, diff)
	}
	agrees(t, db)
	refuse.Store(false)
	errs, _ = together(t, db, writes...)
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	if got := rowsOf(t, db, allRows); got != "m0=0 m7=7 m10=10 m11=11 m12=12 " {
		t.Errorf("rows %q", got)
	}
	if at := db.At("w1"); at.Sequence != before.At("w1").Sequence+3 {
		t.Errorf("at %v after 3 writes from %v", at, before.At("w1"))
	}
	agrees(t, db)
}

// A start that was taken in a transaction that was undone is none, and neither is
// a begin.
func TestStartThatWasUndoneIsTakenAgain(t *testing.T) {
	mine := errors.New("mine")
	undo := func(db *DB) error {
		return db.writer.write(mode{}, func(w *work) error { return errors.Join(w.c.Script("ROLLBACK"), mine) })
	}
	db := openInside(t, Config{Durability: OS, Peers: true})
	told := 0
	db.OnCommit(func(record.Changeset) { told++ })
	errs, _ := together(t, db, func() error { return db.Begin(t.Context(), record.Position{}) }, func() error { return undo(db) })
	if errs[0] != nil || !errors.Is(errs[1], mine) || told != 1 || db.At("w1").Sequence != 1 {
		t.Fatalf("begun at %v, told %d times: %v", db.At("w1"), told, errs)
	}
	agrees(t, db)
	was := db.Incarnation()
	met := record.Position{Incarnation: record.Incarnation{Node: "w1", Boot: was.Boot + 10}, Sequence: 3}
	err := db.writer.write(mode{}, func(w *work) error { return errors.Join(w.laterCopyFound(met), mine) })
	if !errors.Is(err, mine) || db.Incarnation() != was {
		t.Errorf("%v is the start after %v: %v", db.Incarnation(), was, err)
	}
	if err := db.putRow(t, smallRow("w1", 1)); err != nil {
		t.Fatal(err)
	}
	if at := db.At("w1"); at != (record.Position{Incarnation: was, Sequence: 2}) {
		t.Errorf("at %v, want the second of %v", at, was)
	}
	agrees(t, db)
}

// If the state cannot be read again after a failure, no write goes on from a wrong
// one.
func TestStateThatCannotBeReadAgainIsReadBeforeTheNextWrite(t *testing.T) {
	db := openInside(t, Config{Durability: OS})
	err := db.writer.write(mode{}, func(w *work) error {
		if _, err := w.incarnationID(record.Incarnation{Node: "w9", Boot: 1}); err != nil {
			return err
		}
		return errors.Join(errors.New("mine"), w.c.Script("ROLLBACK; ALTER TABLE _fb_nodes RENAME TO away"))
	})
	if err == nil {
		t.Fatal("no error")
	}
	if err := db.putRow(t, smallRow("w1", 1)); err == nil {
		t.Error("a write went on from a state that is not the file's")
	}
	scriptLocked(t, db, "ALTER TABLE away RENAME TO _fb_nodes")
	if err := db.putRow(t, smallRow("w1", 2)); err != nil {
		t.Fatal(err)
	}
	agrees(t, db)
	if got := rowsOf(t, db, allRows); got != "m2=2 " {
		t.Errorf("rows %q", got)
	}
}

// SQLite undoes the whole transaction for one statement. The others are written
// all the same, and once.
func TestStatementThatEndsTheTransactionEndsNoOther(t *testing.T) {
	db := openInside(t, Config{Durability: OS})
	if _, err := execInside(db, t, "INSERT INTO notes (id) VALUES ('n')"); err != nil {
		t.Fatal(err)
	}
	const more, ends = "UPDATE notes SET n = n + 1", "INSERT OR ROLLBACK INTO notes (id) VALUES ('n')"
	texts := []string{more, "INSERT INTO notes (id) VALUES ('n')", more, ends, more, ends, more}
	var writes []func() error
	for _, sql := range texts {
		writes = append(writes, func() error { _, err := execInside(db, t, sql); return err })
	}
	errs, _ := together(t, db, writes...)
	for i, err := range errs {
		if (err == nil) != (texts[i] == more) {
			t.Errorf("%s: error %v", texts[i], err)
		}
	}
	if out, err := execInside(db, t, more+" RETURNING n"); err != nil || out[0].Result[0][0].Int != 7+5 {
		t.Errorf("%+v, %v: want 12 after four updates and this one", out, err)
	}
}

// Writes come one after another without an end, and peers' changesets come to
// their turn all the same.
func TestWritesWithoutPauseLeavePeersTheirTurn(t *testing.T) {
	db := openInside(t, Config{Durability: OS})
	ctx, stop := context.WithCancel(t.Context())
	var writes atomic.Int64
	var over sync.WaitGroup
	for range 3 {
		over.Go(func() {
			for ctx.Err() == nil {
				if n := writes.Add(1); db.putRow(t, smallRow("w1", n)) != nil {
					t.Errorf("write %d failed", n)
					return
				}
			}
		})
	}
	for v := range record.Sequence(20) {
		out, err := db.Push(t.Context(), []record.Changeset{changesetOf(t, db, v+1, smallRow("w2", int64(v)))})
		if err != nil || out[0].Status != store.Applied {
			t.Fatal(out, err)
		}
	}
	stop()
	over.Wait()
	if s := db.Stats(); s.Rows["machines"] != writes.Load()+20 || s.Err != nil {
		t.Errorf("stats %+v after %d writes of this node and 20 of a peer", s, writes.Load())
	}
	agrees(t, db)
}

// BenchmarkExecTogether writes rows by SQL from many goroutines at once.
func BenchmarkExecTogether(b *testing.B) {
	for _, each := range []int{1, 8, 32} {
		b.Run(fmt.Sprintf("writers=%d", each*runtime.GOMAXPROCS(0)), func(b *testing.B) {
			db := openInside(b, Config{Durability: OS})
			var n atomic.Int64
			b.SetParallelism(each)
			b.RunParallel(func(pb *testing.PB) {
				for pb.Next() {
					i := n.Add(1)
					if _, err := execInside(db, b, insertNote, fmt.Sprint(i%1000), fmt.Sprint(i)); err != nil {
						b.Error(err)
					}
				}
			})
		})
	}
}

// SQL may take long. So it shares a commit with earlier SQL, and with no other write.
func TestOnlySQLWaitsForLaterSQL(t *testing.T) {
	db := openInside(t, Config{Durability: OS})
	var n atomic.Int64
	sql := func() error { _, err := execInside(db, t, insertNote, fmt.Sprint(n.Add(1)), "text"); return err }
	put := putsOf(t, db, make([]record.Position, 2), 0)
	for _, c := range []struct {
		writes []func() error
		want   uint64
	}{{[]func() error{sql, sql, sql, put[0]}, 1}, {[]func() error{sql, put[1], sql}, 2}} {
		if errs, commits := together(t, db, c.writes...); errors.Join(errs...) != nil || commits != c.want {
			t.Errorf("%d writes: %d commits, want %d; %v", len(c.writes), commits, c.want, errs)
		}
	}
	agrees(t, db)
}

// The second statement fails for the row of the first. Its caller learns so only once that row is
// committed, and here it never is.
func TestSQLIsNotRefusedForARowThatIsUndone(t *testing.T) {
	db := openInside(t, Config{Durability: OS})
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	insert := Request{Statements: []dbfile.Statement{{SQL: "INSERT INTO notes (id) VALUES ('n')"}}}
	errs, _ := together(t, db,
		func() error { _, _, err := db.Exec(ctx, insert); return err },
		func() error { _, _, err := db.Exec(t.Context(), insert); return err },
		func() error {
			return db.writer.write(mode{sql: true}, func(w *work) error {
				giveUp() // so the first statement does not run again
				return errors.Join(errors.New("ends the transaction"), w.c.Script("ROLLBACK"))
			})
		})
	if !errors.Is(errs[0], context.Canceled) || errs[1] != nil {
		t.Errorf("the statements ended with %v and %v", errs[0], errs[1])
	}
	agrees(t, db)
}
