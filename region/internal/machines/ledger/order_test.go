package ledger_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// stepped is a store in which each call pauses at each transaction, without the write lock.
type stepped struct {
	store.Store

	mu     sync.Mutex
	paused []chan struct{}
}

func (s *stepped) Update(ctx context.Context, fn func(store.Tx) error) (store.Commit, error) {
	wait := func() {
		defer throttle.Unlock(ctx)()
		s.pause()
	}
	if throttle.ModeOf(ctx) == throttle.BeforeCommit {
		wait()
		return s.Store.Update(ctx, fn)
	}
	commit, err := s.Store.Update(ctx, fn)
	if err == nil {
		wait()
	}
	return commit, err
}

func (s *stepped) pause() {
	turn := make(chan struct{})
	s.mu.Lock()
	s.paused = append(s.paused, turn)
	s.mu.Unlock()
	<-turn
}

// resume runs one of the paused calls up to its next pause. It returns false if there is none.
func (s *stepped) resume(pick func(n int) int) bool {
	defer synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.paused) == 0 {
		return false
	}
	i := pick(len(s.paused))
	close(s.paused[i])
	s.paused = slices.Delete(s.paused, i, i+1)
	return true
}

// steppedWorld returns a world with some machines, and a ledger whose calls pause.
func steppedWorld(t *testing.T, before []machine.Input) (*world, *stepped, *ledger.Ledger) {
	w := newWorld(t)
	if _, err := w.PublishList(t.Context(), before); err != nil {
		t.Fatal(err)
	}
	s := &stepped{Store: w.store}
	l, err := ledger.New(ledger.Config{Region: "iad", Worker: "w1", Store: s, Index: w.hub, Peers: w.peers})
	if err != nil {
		t.Fatal(err)
	}
	return w, s, l
}

// randomCall is a request about the machines a, b and z.
type randomCall struct {
	text      string
	run       request
	announced bool
	needs     fleet.MachineID // the call is refused if this machine is not published; may be empty
}

// drawCall returns a call. If long is set, a list has so many other machines that z is in its second part.
func drawCall(r *rand.Rand, image string, long bool) randomCall {
	all := []fleet.MachineID{"a", "b", "z"}
	id := all[r.IntN(len(all))]
	ids := slices.DeleteFunc(all, func(fleet.MachineID) bool { return r.IntN(2) == 0 })
	healths := []claim.Health{0, claim.Passing, claim.Failing}
	health := healths[r.IntN(len(healths))]
	list := release(image, health)
	for _, id := range ids {
		list = append(list, release(image, health, string(id))...)
	}
	text := fmt.Sprintln(image, ids, health)
	kind := r.IntN(7)
	if long && kind < 3 {
		list = append(list, ins(1000)...)
	}
	switch kind {
	case 0, 1:
		return randomCall{text: "reconcile " + text, run: reconciling(list), announced: kind == 0}
	case 2:
		return randomCall{text: "stream " + text, run: streaming(list), announced: true}
	case 3:
		return randomCall{text: "publish " + text, run: publishing(list)}
	case 4:
		for i := range 500 { // unknown ids, which put z into the second part
			ids = append(ids, fleet.MachineID(fmt.Sprint("n", i)))
		}
		return randomCall{text: "withdraw " + text, run: func(ctx context.Context, l *ledger.Ledger) error {
			_, _, err := l.Withdraw(ctx, ids, claim.Withdrawn)
			return err
		}}
	case 5:
		return randomCall{text: fmt.Sprintln("health", id, health), needs: id, run: func(ctx context.Context, l *ledger.Ledger) error {
			_, err := l.SetHealth(ctx, []table.HealthRow{{ID: id, Status: health}})
			return err
		}}
	}
	return randomCall{text: fmt.Sprintln("drain", id), needs: id, run: func(ctx context.Context, l *ledger.Ledger) error {
		_, _, err := l.SetDrained(ctx, []fleet.MachineID{id}, true)
		return err
	}}
}

func streaming(list []machine.Input) request {
	return func(ctx context.Context, l *ledger.Ledger) error {
		_, err := l.PublishList(ctx, list)
		return err
	}
}

// running describes the machines that have not ended, and all health rows.
func (w *world) running() map[fleet.MachineID]string {
	out := map[fleet.MachineID]string{}
	w.scan(table.Machines, func(r store.Row) {
		if m, _ := table.MachineOf(r); m.State != claim.Ended {
			out[m.ID] = fmt.Sprintf("%v %s; %s", m.State, m.Image, m.Metadata)
		}
	})
	w.scan(table.Health, func(r store.Row) {
		h, _ := table.HealthOf(r)
		out[h.ID] += fmt.Sprint(" ", h.Status)
	})
	return out
}

// overlap starts calls in their order, and interleaves their transactions at random.
func overlap(t *testing.T, r *rand.Rand, before []machine.Input, calls []randomCall) (map[fleet.MachineID]string, []error) {
	w, s, l := steppedWorld(t, before)
	errs := make([]error, len(calls))
	var started sync.WaitGroup
	for i, c := range calls {
		started.Go(func() {
			ctx := t.Context()
			if c.announced {
				announced, end := l.Announce(ctx)
				defer end()
				ctx = announced
				s.pause()
			}
			errs[i] = c.run(ctx, l)
		})
		synctest.Wait()
		for r.IntN(3) == 0 && s.resume(r.IntN) {
		}
	}
	for s.resume(r.IntN) {
	}
	started.Wait()
	return w.running(), errs
}

// inOrder runs calls one after the other. errs has their results when they overlapped. A machine is unsure if it
// got a health or a drain after it had ended: that call may have met the machine before the end.
func inOrder(t *testing.T, before []machine.Input, calls []randomCall, errs []error) (_ map[fleet.MachineID]string, unsure map[fleet.MachineID]bool) {
	isUnknown := func(err error) bool { return errors.As(err, new(*ledger.UnknownError)) }
	w := newWorld(t)
	w.publish(before...)
	unsure = map[fleet.MachineID]bool{}
	ended := map[fleet.MachineID]bool{}
	for i, c := range calls {
		if c.needs != "" && isUnknown(errs[i]) {
			continue // its client knows that it has changed nothing
		}
		err := c.run(t.Context(), w.Ledger)
		if c.needs != "" && (ended[c.needs] || isUnknown(err)) {
			unsure[c.needs] = true
		} else if err := errors.Join(err, errs[i]); err != nil {
			t.Fatalf("%s: %v", c.text, err)
		}
		w.scan(table.Machines, func(r store.Row) {
			m, _ := table.MachineOf(r)
			ended[m.ID] = ended[m.ID] || m.State == claim.Ended
		})
	}
	return w.running(), unsure
}

func TestOverlappingCallsLeaveTheRowsOfTheirOrderOfArrival(t *testing.T) {
	for seed := range seeded.Range(t, 230) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			before := release("old", claim.Warning, "a", "z")
			var calls []randomCall
			var script strings.Builder
			for i := range 2 + r.IntN(4) {
				calls = append(calls, drawCall(r, fmt.Sprint("v", i), seed%200 == 0))
				script.WriteString(calls[i].text)
			}
			got, errs := overlap(t, r, before, calls)
			want, unsure := inOrder(t, before, calls, errs)
			for id := range unsure {
				got[id], _, _ = strings.Cut(got[id], ";")
				want[id], _, _ = strings.Cut(want[id], ";")
			}
			if !maps.Equal(got, want) {
				t.Errorf("seed %d:\n%sleave %.200s\nwant  %.200s", seed, &script, fmt.Sprint(got), fmt.Sprint(want))
			}
		})
	}
}

func TestTheShrinkGuardCountsTheMachinesOfAnEarlierList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s, l := steppedWorld(t, ins(5))
		var listErr, shrinkErr error
		go func() { _, listErr = l.PublishList(t.Context(), ins(100)) }()
		synctest.Wait()
		go func() { _, shrinkErr = l.Reconcile(t.Context(), ins(5), false) }()
		synctest.Wait()
		for s.resume(func(n int) int { return n - 1 }) {
		}
		if n := len(w.running()); n != 100 || listErr != nil || !errors.As(shrinkErr, new(*ledger.ShrinkError)) {
			t.Errorf("%d machines run; the list has returned %v, and the short one %v", n, listErr, shrinkErr)
		}
	})
}

func TestTheShrinkGuardAcceptsAListWhoseMachinesWerePublishedAgain(t *testing.T) {
	w := newWorld(t)
	w.publish(ins(100)...)
	ctx, end := w.Announce(t.Context())
	defer end()
	w.publish(ins(80)...)
	if out, err := w.Reconcile(ctx, ins(80), false); err != nil || len(out.Ended) != 20 {
		t.Errorf("the list has ended %d machines, want 20: %v", len(out.Ended), err)
	}
}
