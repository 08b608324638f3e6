package ledger_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// interrupted is a store in whose first transaction another request arrives.
type interrupted struct {
	store.Store
	arrive  func()
	commits []int // the records of each
}

func (s *interrupted) Update(ctx context.Context, fn func(store.Tx) error) (store.Commit, error) {
	if len(s.commits) == 0 {
		s.arrive()
	}
	commit, err := s.Store.Update(ctx, fn)
	if err == nil {
		s.commits = append(s.commits, commit.Records)
	}
	return commit, err
}

// longList returns 1,100 machines with their health, which take three transactions. The last one has the id z.
func longList(image string) []machine.Input {
	ids := []string{"z"}
	for _, m := range ins(1099) {
		ids = append(ids, string(m.Machine.ID))
	}
	return release(image, claim.Passing, ids...)
}

// stateOfZ describes the rows of the machine z.
func (w *world) stateOfZ() string {
	m, _ := w.row("z")
	if m.State == claim.Ended {
		return fmt.Sprint("ended: ", m.Why)
	}
	text := fmt.Sprintln(m.State, m.Image, m.Metadata)
	w.scan(table.Health, func(r store.Row) {
		if r[1].Data == "z" {
			text += fmt.Sprint(r[2])
		}
	})
	return text
}

// playDuring runs two requests on a worker with some machines. With overtake, the second arrives during the
// first transaction of the first. It returns the rows of z, and the records of each commit.
func playDuring(t *testing.T, before []machine.Input, first, second request, overtake bool) (z string, commits []int) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		if _, err := w.PublishList(t.Context(), before); err != nil {
			t.Fatal(err)
		}
		s := &interrupted{Store: w.store}
		l, err := ledger.New(ledger.Config{Region: "iad", Worker: "w1", Store: s, Index: w.hub, Peers: w.peers})
		if err != nil {
			t.Fatal(err)
		}
		run := func(r request) {
			if err := r(t.Context(), l); err != nil {
				t.Error(err)
			}
		}
		var running sync.WaitGroup
		s.arrive = func() {
			if overtake {
				running.Go(func() { run(second) })
				synctest.Wait()
			}
		}
		if run(first); !overtake {
			run(second)
		}
		running.Wait()
		z = w.stateOfZ()
		commits = s.commits
	})
	return z, commits
}

func failingZ(ctx context.Context, l *ledger.Ledger) error {
	_, err := l.SetHealth(ctx, []table.HealthRow{{ID: "z", Status: claim.Failing}})
	return err
}

func TestACallWaitsForOnePartOfAListAndIsNotUndone(t *testing.T) {
	z := []fleet.MachineID{"z"}
	for name, second := range map[string]request{
		"fail": failingZ,
		"stop": publishing([]machine.Input{in("z", claim.Stopping)}),
		"withdraw": func(ctx context.Context, l *ledger.Ledger) error {
			_, _, err := l.Withdraw(ctx, z, claim.Withdrawn)
			return err
		},
		"drain": func(ctx context.Context, l *ledger.Ledger) error {
			_, _, err := l.SetDrained(ctx, z, true)
			return err
		},
		"destroy": func(ctx context.Context, l *ledger.Ledger) error {
			_, _, err := l.Destroy(ctx, "z", false)
			return err
		},
	} {
		want, _ := playDuring(t, longList("old"), reconciling(longList("new")), second, false)
		got, commits := playDuring(t, longList("old"), reconciling(longList("new")), second, true)
		if got != want || len(commits) != 4 || commits[1] > 2 {
			t.Errorf("%s: the commits have %v records, and leave %q; want the call second, and %q", name, commits, got, want)
		}
	}
}

func TestAMachineThatIsPublishedDuringTheEndsOfAListStays(t *testing.T) {
	again := publishing(release("again", 0, "z"))
	want, _ := playDuring(t, longList("old"), reconciling(nil), again, false)
	got, commits := playDuring(t, longList("old"), reconciling(nil), again, true)
	if got != want || slices.Index(commits, 1) != 1 {
		t.Errorf("the commits have %v records, and leave %q; want the call second, and %q", commits, got, want)
	}
}

func TestTheHealthOfANewMachineWaitsForItsList(t *testing.T) {
	want, _ := playDuring(t, nil, reconciling(longList("new")), failingZ, false)
	if got, _ := playDuring(t, nil, reconciling(longList("new")), failingZ, true); got != want {
		t.Errorf("the machine is %q, want %q", got, want)
	}
}

func TestAListKeepsItsPlaceForAMinuteWhileItIsReceived(t *testing.T) {
	for takes, undoes := range map[time.Duration]bool{time.Second: false, 2 * time.Minute: true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			list := release("", claim.Passing, "z")
			w.publish(list...)
			passing := w.stateOfZ()
			ctx, end := w.Announce(t.Context())
			defer end()
			time.Sleep(takes)
			if err := errors.Join(failingZ(t.Context(), w.Ledger), reconciling(list)(ctx, w.Ledger)); err != nil {
				t.Fatal(err)
			}
			if got := w.stateOfZ(); (got == passing) != undoes {
				t.Errorf("after a list that took %v, the machine is %q", takes, got)
			}
		})
	}
}

// stalled is an index that catches up only when the test lets it.
type stalled struct {
	ledger.Index
	proceed chan struct{}
}

func (s stalled) CatchUp(context.Context) error {
	<-s.proceed
	return nil
}

func TestAListWaitsForTheIndexAfterEachPartAndAFailureDoesNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.publish(in("z", claim.Started))
		index := stalled{w.hub, make(chan struct{})}
		defer close(index.proceed)
		s := &interrupted{Store: w.store, arrive: func() {}}
		l, err := ledger.New(ledger.Config{Region: "iad", Worker: "w1", Store: s, Index: index, Peers: w.peers})
		if err != nil {
			t.Fatal(err)
		}
		go func() { _, _ = l.PublishList(t.Context(), longList("new")) }()
		synctest.Wait()
		if err := failingZ(t.Context(), l); err != nil {
			t.Fatal(err)
		}
		if len(s.commits) != 2 {
			t.Fatalf("the commits have %v records, although the index has not caught up", s.commits)
		}
		index.proceed <- struct{}{}
		synctest.Wait()
		if want := []int{1000, 1, 1000}; !slices.Equal(s.commits, want) {
			t.Errorf("the commits have %v records, want %v", s.commits, want)
		}
	})
}
