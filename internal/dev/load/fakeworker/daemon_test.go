package fakeworker_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"pgregory.net/rapid"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/load/fakeworker"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/propagation"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/nodetest"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

var place = devfleet.Place{Region: "iad", Worker: "iad-1"}

// shown returns the machines of a node.
func shown(n *nodetest.Node) (out []devfleet.Machine) {
	for id, m := range n.Rows() {
		failing := m.Health == regionv1.HealthStatus_HEALTH_STATUS_FAILING
		out = append(out, devfleet.Machine{Place: place, ID: fleet.MachineID(id), App: fleet.App(m.App), Failing: failing})
	}
	slices.SortFunc(out, devfleet.Machine.Compare)
	return out
}

// tell offers changes, and waits until the node has them.
func tell(t *testing.T, d *fakeworker.Daemon, changes ...devfleet.Change) {
	t.Helper()
	if err := errors.Join(d.Offer(t.Context(), changes...), d.Idle(t.Context())); err != nil {
		t.Fatal(err)
	}
}

// newDaemon makes a daemon of a node, with hosts that do not answer.
func newDaemon(t *testing.T, n regionv1.RegionServiceClient, model *devfleet.Truth) (*fakeworker.Daemon, *fakeworker.Hosts) {
	t.Helper()
	hosts, err := fakeworker.OpenHosts(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { hosts.Close() })
	d, err := fakeworker.NewDaemon(fakeworker.DaemonConfig{
		Place: place, Client: n, Hosts: hosts, Truth: model, Tracker: propagation.New(nil), Progress: func(string) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	return d, hosts
}

// run starts d in a bubble and stops it when the returned function is called.
func run(t *testing.T, d *fakeworker.Daemon) func() {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- d.Run(ctx) }()
	return func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

func TestANodeEndsWithTheTruthWhateverFails(t *testing.T) {
	seeded.Check(t, func(rt *rapid.T) {
		failures := rapid.SliceOfN(rapid.IntRange(0, 4), 0, 30).Draw(rt, "failures")
		changes := rapid.SliceOfN(rapid.Custom(func(rt *rapid.T) devfleet.Change {
			return devfleet.Change{
				ID:        fleet.MachineID(rapid.SampledFrom([]string{"a", "b", "c", "d"}).Draw(rt, "id")),
				App:       fleet.App(rapid.SampledFrom([]string{"web", "api"}).Draw(rt, "app")),
				Gone:      rapid.Bool().Draw(rt, "gone"),
				Destroyed: rapid.Bool().Draw(rt, "destroyed"),
				Health:    devfleet.Health(rapid.SampledFrom([]int32{0, 0, 1, 2, 3}).Draw(rt, "health")),
			}
		}), 1, 60).Draw(rt, "changes")
		synctest.Test(t, func(t *testing.T) {
			n, model := nodetest.New(), devfleet.NewTruth()
			n.Fail(func() (before, after error) {
				if len(failures) == 0 {
					return nil, nil
				}
				f := failures[0]
				failures = failures[1:]
				switch f {
				case 0:
					return errors.New("node is down"), nil
				case 1:
					return nil, errors.New("answer is lost")
				}
				return nil, nil
			})
			d, hosts := newDaemon(t, n, model)
			stop := run(t, d)
			for len(changes) > 0 {
				k := min(len(changes), 1+len(changes)%5)
				if err := d.Offer(t.Context(), changes[:k]...); err != nil {
					t.Fatal(err)
				}
				changes = changes[k:]
			}
			if err := d.Idle(t.Context()); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff([]devfleet.Machine(model.Snapshot()), shown(n), cmpopts.EquateEmpty()); diff != "" {
				rt.Errorf("the node differs (-truth +node):\n%s", diff)
			}
			if diff := cmp.Diff([]devfleet.Machine(model.Snapshot()), hosts.Running(place), cmpopts.EquateEmpty()); diff != "" {
				rt.Errorf("the hosts differ (-truth +hosts):\n%s", diff)
			}
			stop()
		})
	})
}

func TestAMoveWaitsUntilTheNodeHasHeardOfANewMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, _ := newDaemon(t, nodetest.New(), devfleet.NewTruth())
		defer run(t, d)()
		if err := errors.Join(d.Idle(t.Context()), d.Hold(t.Context()), d.Offer(t.Context(), devfleet.Change{ID: "new", App: "web"})); err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(time.Second, d.Release)
		if _, err := d.Move(t.Context(), "new", place); err != nil {
			t.Errorf("a new machine: %v", err)
		}
		if _, err := d.Move(t.Context(), "none", place); status.Code(err) != codes.NotFound {
			t.Errorf("a machine that does not run: %v", err)
		}
	})
}

func TestAFirstTakeOverWinsAtANodeThatHasNotHeardOfTheMachine(t *testing.T) {
	n, truth := &unaware{Node: nodetest.New()}, devfleet.NewTruth()
	d, _ := newDaemon(t, n, truth)
	defer run(t, d)()
	m := devfleet.Machine{Place: devfleet.Place{Region: place.Region, Worker: "old"}, ID: "m", App: "web"}
	truth.Put(m)
	p := fakeworker.NewPlatform(fakeworker.PlatformConfig{Daemons: map[devfleet.Place]*fakeworker.Daemon{place: d, m.Place: d}, Truth: truth})
	go func() { _ = p.Run(t.Context()) }()
	if err := p.Move(t.Context(), m, place); err != nil || n.above != 1 {
		t.Errorf("above epoch %d, want 1; error: %v", n.above, err)
	}
}

// unaware is a node that has not heard of any other worker's machine.
type unaware struct {
	*nodetest.Node
	above uint64 // of the last take-over
}

func (n *unaware) Publish(ctx context.Context, r *regionv1.PublishRequest, o ...grpc.CallOption) (*regionv1.PublishResponse, error) {
	if r.GetTakeOver() {
		n.above = r.GetAbove()
	}
	return n.Node.Publish(ctx, r, o...)
}

// The node need not hear of a machine that has come and gone meanwhile.
func TestTheNodeHearsTheLatestOfEachMachineInOneCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New()
		d, _ := newDaemon(t, n, devfleet.NewTruth())
		defer run(t, d)()
		tell(t, d)
		tell(t, d, devfleet.Change{ID: "brief", App: "web"}, devfleet.Change{ID: "brief", Gone: true}, devfleet.Change{ID: "a", App: "web"},
			devfleet.Change{ID: "again", App: "web"}, devfleet.Change{ID: "again", Gone: true}, devfleet.Change{ID: "again", App: "web"})
		if calls, machines := n.Calls(); !slices.Equal(calls, []string{"confirm", "publish"}) || machines != 2 || d.Told() != 2 {
			t.Errorf("calls %v with %d machines; told %d", calls, machines, d.Told())
		}
	})
}

func TestAMachineRunsFromBeforeItsNodeHearsOfItUntilAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.New()
		d, hosts := newDaemon(t, n, devfleet.NewTruth())
		now := func(fleet.Region) time.Time { return time.Now() }
		state := func() string {
			return fmt.Sprintf("runs %v, serves %v", len(hosts.Running(place)), len(hosts.Serving(now)))
		}
		var during []string // the state while the node was called
		n.Fail(func() (before, after error) {
			during = append(during, state())
			return nil, nil
		})
		defer run(t, d)()
		tell(t, d)
		for _, c := range []devfleet.Change{{ID: "a", App: "web"}, {ID: "a", Gone: true}} {
			tell(t, d, c)
			during = append(during, state())
		}
		want := []string{
			"runs 0, serves 0",                     // the first list
			"runs 1, serves 0", "runs 1, serves 1", // it starts
			"runs 1, serves 0", "runs 0, serves 0", // it ends
		}
		if diff := cmp.Diff(want, during); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
		n.Fail(func() (before, after error) { return errors.New("node is down"), nil })
		for _, c := range []devfleet.Change{{ID: "b", App: "web"}, {ID: "b", Gone: true}, {ID: "c", App: "web"}} {
			if err := d.Offer(t.Context(), c); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			synctest.Wait()
			if runs := len(hosts.Running(place)) == 1; runs == c.Gone || len(hosts.Serving(now)) > 0 {
				t.Errorf("with its node down: gone %v, %s", c.Gone, state())
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := d.Idle(ctx); err == nil || !strings.Contains(err.Error(), "node is down") {
			t.Errorf("Idle says %v", err)
		}
	})
}

func TestChangesWaitWhileANodeRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, model := nodetest.New(), devfleet.NewTruth()
		d, hosts := newDaemon(t, n, model)
		defer run(t, d)()
		tell(t, d, devfleet.Change{ID: "a", App: "web"}, devfleet.Change{ID: "stays", App: "web"})
		n.Calls()
		if err := errors.Join(d.Hold(t.Context()), d.Offer(t.Context(), devfleet.Change{ID: "a", Gone: true}, devfleet.Change{ID: "b", App: "web"})); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if calls, _ := n.Calls(); len(calls) > 0 || hosts.Running(place)[0].ID != "a" {
			t.Errorf("while it restarts: calls %v, %v runs", calls, hosts.Running(place))
		}
		n.LoseDisk()
		synctest.Wait()
		d.Release()
		tell(t, d)
		if diff := model.Snapshot().Diff(shown(n)); diff != "" {
			t.Error(diff)
		}
	})
}

// A copy that lost is published as stopping, and goes on for a moment.
func TestDaemonsHandAMachineOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, model := nodetest.New(), devfleet.NewTruth()
		d, hosts := newDaemon(t, n, model)
		defer run(t, d)()
		tell(t, d)
		fails := 3
		n.Fail(func() (before, after error) {
			if fails--; fails >= 0 {
				return errors.New("node is down"), nil
			}
			return nil, nil
		})
		for range 2 { // the second time it comes back
			if _, err := d.TakeOver(t.Context(), "a", "web", 0); err != nil {
				t.Fatal(err)
			}
			if got := n.Rows()["a"].GetState(); got != regionv1.MachineState_MACHINE_STATE_STARTED || len(model.Snapshot()) != 1 {
				t.Errorf("after the take-over: %v; true is %v", got, model.Snapshot())
			}
			n.Supersede("a")
			n.Supersede("a")
			synctest.Wait()
			if got := n.Rows()["a"].GetState(); got != regionv1.MachineState_MACHINE_STATE_STOPPING || len(hosts.Running(place)) != 1 {
				t.Errorf("after the word to stop: %v, %v runs", got, hosts.Running(place))
			}
			time.Sleep(2 * time.Second)
			if len(n.Rows())+len(hosts.Running(place))+len(model.Snapshot()) > 0 {
				t.Errorf("two seconds later: %v, %v runs, true is %v", n.Rows(), hosts.Running(place), model.Snapshot())
			}
		}
	})
}

func TestAnOfferWaitsWhileTooMuchIsWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, _ := newDaemon(t, nodetest.New(), devfleet.NewTruth()) // not running
		for range 10_000 {
			if err := d.Offer(t.Context(), devfleet.Change{ID: "a", App: "web"}); err != nil {
				t.Fatal(err)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		result := make(chan error)
		go func() { result <- d.Offer(ctx, devfleet.Change{ID: "b", App: "web"}) }()
		synctest.Wait()
		if d.Waiting() != 10_000 {
			t.Errorf("%d changes are waiting", d.Waiting())
		}
		cancel()
		if err := <-result; !errors.Is(err, context.Canceled) {
			t.Errorf("got %v", err)
		}
	})
}
