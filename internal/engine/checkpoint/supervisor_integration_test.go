//go:build integration

package checkpoint_test

import (
	"flag"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/s3test"
)

// The child copies, is killed, and copies again while writes continue. A
// restore as of a time returns a state that existed then: not older than the
// latest state that was reported as copied before that time, and not newer than
// that time. For a time before the first copy, the error contains the time of
// that copy.
func TestRestoreGivesWhatWasThereAtThatMoment(t *testing.T) {
	t.Run("directory", func(t *testing.T) { restoreMoment(t, checkpoint.Config{}) })
	t.Run("bucket", func(t *testing.T) { restoreMoment(t, checkpoint.Config{To: parse(t, s3test.Start(t).Address)}) })
}

func restoreMoment(t *testing.T, cfg checkpoint.Config) {
	cfg.MaxLog = 1 << 30 // do not kill a child that a busy machine has delayed
	w := newWorld(t, cfg)
	w.put("1", "web")
	w.copied()
	type mark struct {
		at time.Time
		n  int
	}
	var marks []mark
	n := 1
	pace := time.NewTicker(10 * time.Millisecond)
	defer pace.Stop()
	write := func(until func() bool) {
		for ; !until(); <-pace.C {
			n++
			w.put(fmt.Sprint(n), strings.Repeat("x", 500))
			marks = append(marks, mark{time.Now(), n})
		}
	}
	write(w.told())
	write(w.told())
	killed := w.sup.Pid()
	if err := syscall.Kill(killed, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	write(func() bool { return w.sup.Pid() != 0 && w.sup.Pid() != killed && w.sup.Failure() == "" })
	oldest := n // all rows up to this one were copied before the restored time
	write(w.told())
	moment := time.Now()
	write(w.told())
	w.stop()

	db, s := w.restore(moment, "")
	if s.Donor != s.Owner || s.Rows == 0 {
		t.Errorf("stripped: %+v", s)
	}
	rows, highest := count(t, db)
	if rows != highest {
		t.Errorf("%d rows up to number %d: no moment had that", rows, highest)
	}
	var newest int
	for _, m := range marks {
		if m.at.Before(moment) {
			newest = m.n
		}
	}
	// One more row may be committed but not counted yet.
	if highest < oldest || highest > newest+1 {
		t.Errorf("restored up to number %d, of that moment are %d to %d", highest, oldest, newest)
	}
	db, _ = w.restore(time.Time{}, "")
	if rows, highest := count(t, db); rows != n || highest != n {
		t.Errorf("the last copy has %d rows up to %d, want %d: a child that is told to stop copies what is left", rows, highest, n)
	}
	if w.metric("firebreak_checkpoint_children_ended_total") == 0 {
		t.Error("the kill is not counted")
	}
}

// Somebody deletes all checkpoints while the node runs.
func TestDeletedCheckpointsAreToldAndReplaced(t *testing.T) {
	for name, cfg := range map[string]checkpoint.Config{"directory": {}, "bucket": {To: parse(t, s3test.Start(t).Address)}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, cfg)
			w.put("1", "web")
			w.copied()
			if lost := w.sup.Status().Lost; lost != "" {
				t.Fatalf("a loss at %s", lost)
			}
			// The child keeps writing complete.json, so its own folder could not be removed reliably.
			if err := w.to.RemoveAll(t.Context(), chain.Folder(w.db.Incarnation())+"/ltx"); err != nil {
				t.Fatal(err)
			}
			w.put("2", "web")
			eventually(t, "the loss is told", func() bool { return w.sup.Status().Lost != "" })
			w.copied()
			w.stop()
			db, _ := w.restore(time.Time{}, "")
			if rows, _ := count(t, db); rows != 2 {
				t.Errorf("%d rows", rows)
			}
		})
	}
}

// earlierRun stores the names of a run that has ended, and returns its incarnation.
func earlierRun(t *testing.T, in storage.Storage, began time.Time, length time.Duration) record.Incarnation {
	t.Helper()
	w := record.Incarnation{Node: "w1", Boot: uint64(began.Unix())}
	names := []chain.Name{{From: 1, To: 1, At: began, Size: 3}}
	if length > 0 {
		names = append(names, chain.Name{Level: chain.ThinnedLevel, From: 2, To: 100_000, At: began.Add(length), Size: 3})
	}
	for _, name := range names {
		if err := in.Write(t.Context(), chain.Folder(w)+"/"+name.String(), strings.NewReader("old"), 3); err != nil {
			t.Fatal(err)
		}
	}
	return w
}

// The node has run for a day, crashed thirty times, and was then off for a weekend.
func TestAStartRemovesRunsByAgeAndNotByNumber(t *testing.T) {
	for name, address := range map[string]string{"directory": t.TempDir(), "bucket": s3test.Start(t).Address} {
		t.Run(name, func(t *testing.T) {
			in := storage.Open(parse(t, address))
			friday := time.Now().Add(-72 * time.Hour)
			earlierRun(t, in, friday.Add(-26*time.Hour), 0)
			want := []record.Incarnation{earlierRun(t, in, friday.Add(-25*time.Hour), 25*time.Hour)}
			for i := range 30 {
				want = append(want, earlierRun(t, in, friday.Add(time.Duration(i+1)*time.Second), 0))
			}
			empty := record.Incarnation{Node: "w1", Boot: uint64(friday.Unix()) + 100}
			if err := chain.WriteComplete(t.Context(), in, chain.Folder(empty), chain.Complete{}); err != nil {
				t.Fatal(err)
			}
			w := newWorld(t, checkpoint.Config{To: parse(t, address)})
			w.copied()
			want = append(want, w.db.Incarnation())
			slices.Reverse(want)
			var left []record.Incarnation
			eventually(t, "the empty run is removed, which comes last", func() bool {
				var err error
				left, err = chain.Incarnations(t.Context(), in, "w1")
				return err == nil && !slices.Contains(left, empty)
			})
			if !slices.Equal(left, want) {
				t.Errorf("left are %v, want %v", left, want)
			}
		})
	}
}

// With credentials that permit writing but not deleting, old copies fill the
// bucket.
func TestOldCopiesThatCannotBeRemovedAreTold(t *testing.T) {
	server := s3test.Start(t)
	in := storage.Open(parse(t, server.Address))
	began := time.Now().Add(-72 * time.Hour)
	earlierRun(t, in, began, 0)
	earlierRun(t, in, began.Add(time.Hour), 25*time.Hour)
	server.Fault(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			s3test.Refuse(http.StatusForbidden, "AccessDenied")(w, r)
			return
		}
		server.Pass(w, r)
	})
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close() })
	w := newWorld(t, checkpoint.Config{To: parse(t, server.Address), Logger: slog.New(slog.NewTextHandler(log, nil))})
	w.put("1", "web")
	eventually(t, "it is logged", func() bool {
		text, _ := os.ReadFile(log.Name())
		return strings.Contains(string(text), "checkpoints need attention")
	})
	eventually(t, "it is told", func() bool { return strings.Contains(w.sup.Failure(), "old checkpoints cannot be removed") })
	if s := w.sup.Status(); !strings.Contains(s.Failure, "delete its objects") || s.Survives != "host" || s.Complete.IsZero() {
		t.Errorf("status %+v", s)
	}
}

var outage = flag.Duration("outage", 0, "how long each outage of the storage lasts at least, under 200 writes a second")

// If the storage is unreachable, full or silent, the node still accepts writes,
// and the WAL stays short. The problem is reported until it ends. Then the
// copies catch up.
func TestAnOutageOfTheStorageCostsNoWrite(t *testing.T) {
	if testing.Short() {
		t.Skip("writes 100 MB through the log, which the race detector slows down tenfold")
	}
	server := s3test.Start(t)
	w := newWorld(t, checkpoint.Config{To: parse(t, server.Address), Patience: 300 * time.Millisecond})
	n := 0
	put := func(size int) {
		n++
		w.put(fmt.Sprint(n), strings.Repeat("x", size))
	}
	write := func(what string, until func() bool) {
		eventually(t, what, func() bool { put(100); return until() })
	}
	write("the first copy", w.told())
	for what, fault := range map[string]func(end <-chan struct{}) http.HandlerFunc{
		"EOF":             func(<-chan struct{}) http.HandlerFunc { return s3test.Gone },
		"free some space": func(<-chan struct{}) http.HandlerFunc { return s3test.Refuse(http.StatusInsufficientStorage, "Full") },
		"silence": func(end <-chan struct{}) http.HandlerFunc {
			return func(w http.ResponseWriter, r *http.Request) { <-end; s3test.Gone(w, r) }
		},
	} {
		end := make(chan struct{})
		server.Fault(fault(end))
		if what != "silence" {
			write("the failure is reported: "+what, func() bool { return strings.Contains(w.sup.Failure(), what) })
		}
		for range 700 { // each write adds about 50 KB to the WAL
			put(20_000)
		}
		highest, slowest := int64(0), time.Duration(0)
		for began := time.Now(); time.Since(began) < *outage && backoff.Wait(t.Context(), 5*time.Millisecond) == nil; {
			at := time.Now()
			put(1000)
			highest, slowest = max(highest, w.db.LogBytes()), max(slowest, time.Since(at))
		}
		if *outage > 0 {
			t.Logf("%s: %v: the log had %d bytes at most, and the slowest write took %v", what, *outage, highest, slowest)
		}
		write("the log is short", func() bool { return w.db.LogBytes() < 8<<20 })
		server.Fault(nil)
		close(end)
		caught, began := w.told(), time.Now()
		for *outage > 0 && !caught() && time.Since(began) < *outage && backoff.Wait(t.Context(), 5*time.Millisecond) == nil {
			put(1000)
		}
		write("the copies catch up", caught)
		if *outage > 0 {
			t.Logf("%s: the copies caught up in %v", what, time.Since(began))
		}
		if text := w.sup.Failure(); text != "" {
			t.Errorf("after %q: %s", what, text)
		}
	}
	if ended := w.metric("firebreak_checkpoint_children_ended_total"); ended > 0 {
		t.Errorf("%v children ended", ended)
	}
	w.stop()
	db, _ := w.restore(time.Time{}, "")
	if rows, highest := count(t, db); rows != n || highest != n {
		t.Errorf("the last copy has %d rows up to %d, want %d", rows, highest, n)
	}
}
