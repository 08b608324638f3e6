package worker_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"pgregory.net/rapid"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/propagation"
	"github.com/firebreak-dev/firebreak/internal/lab/worker"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

var place = lab.Place{Region: "iad", Worker: "iad-1"}

// node is a region node that keeps what its daemon said. While down it fails;
// a call may fail after it was applied, as one whose answer is lost.
type node struct {
	regionv1.RegionServiceClient // what a daemon must not call

	mu    sync.Mutex
	rows  map[string]string // id → app
	ports map[string]uint32
	ill   map[string]lab.Health
	calls []string
	fail  func() (before, after error)
}

func newNode() *node {
	return &node{rows: map[string]string{}, ports: map[string]uint32{}, ill: map[string]lab.Health{}, fail: func() (error, error) { return nil, nil }}
}

func (n *node) do(call string, apply func()) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	before, after := n.fail()
	if before != nil {
		return before
	}
	n.calls = append(n.calls, call)
	apply()
	return after
}

func (n *node) Publish(_ context.Context, r *regionv1.PublishRequest, _ ...grpc.CallOption) (*regionv1.PublishResponse, error) {
	call := "publish"
	switch {
	case r.TakeOver:
		call = "take over"
	case r.Machines[0].State == regionv1.MachineState_MACHINE_STATE_STOPPING:
		call = "stopping"
	}
	return &regionv1.PublishResponse{}, n.do(call, func() {
		for _, m := range r.Machines {
			if r.TakeOver {
				n.rows[m.Id] = m.App
				continue
			}
			n.rows[m.Id] = m.App
			n.ports[m.Id] = m.Services[0].Port
		}
	})
}

func (n *node) Withdraw(_ context.Context, r *regionv1.WithdrawRequest, _ ...grpc.CallOption) (*regionv1.WithdrawResponse, error) {
	answer := &regionv1.WithdrawResponse{}
	return answer, n.do("withdraw", func() {
		for _, id := range r.Ids {
			if _, ok := n.rows[id]; !ok {
				answer.Unknown = append(answer.Unknown, id)
			}
			delete(n.rows, id)
			delete(n.ill, id)
		}
	})
}

func (n *node) SetHealth(_ context.Context, r *regionv1.SetHealthRequest, _ ...grpc.CallOption) (*regionv1.SetHealthResponse, error) {
	return &regionv1.SetHealthResponse{}, n.do("health", func() {
		for _, h := range r.Health {
			n.ill[h.Id] = h.Status
		}
	})
}

type reconciling struct {
	grpc.ClientStreamingClient[regionv1.ReconcileRequest, regionv1.ReconcileResponse]
	n    *node
	list []*regionv1.Machine
}

func (n *node) Reconcile(context.Context, ...grpc.CallOption) (grpc.ClientStreamingClient[regionv1.ReconcileRequest, regionv1.ReconcileResponse], error) {
	return &reconciling{n: n}, nil
}

func (r *reconciling) Send(req *regionv1.ReconcileRequest) error {
	if m := req.GetMachine(); m != nil {
		r.list = append(r.list, m)
	}
	return nil
}

func (r *reconciling) CloseAndRecv() (*regionv1.ReconcileResponse, error) {
	return &regionv1.ReconcileResponse{}, r.n.do("reconcile", func() {
		clear(r.n.rows)
		for _, m := range r.list {
			r.n.rows[m.Id], r.n.ports[m.Id] = m.App, m.Services[0].Port
			if m.Health != regionv1.HealthStatus_HEALTH_STATUS_UNSPECIFIED {
				r.n.ill[m.Id] = m.Health // without one, what was said before stays
			}
		}
		maps.DeleteFunc(r.n.ill, func(id string, _ lab.Health) bool { return r.n.rows[id] == "" })
	})
}

func (n *node) shown() []lab.Machine {
	n.mu.Lock()
	defer n.mu.Unlock()
	var out []lab.Machine
	for id, app := range n.rows {
		failing := n.ill[id] == regionv1.HealthStatus_HEALTH_STATUS_FAILING
		out = append(out, lab.Machine{Place: place, ID: fleet.MachineID(id), App: fleet.App(app), Failing: failing})
	}
	slices.SortFunc(out, lab.Machine.Compare)
	return out
}

// newDaemon makes a daemon of a node, with hosts that do not answer.
func newDaemon(t *testing.T, n regionv1.RegionServiceClient, model *lab.Truth) (*worker.Daemon, *worker.Hosts) {
	t.Helper()
	hosts, err := worker.OpenHosts(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { hosts.Close() })
	return worker.NewDaemon(worker.DaemonConfig{
		Place: place, Client: n, Hosts: hosts, Truth: model, Tracker: propagation.New(nil), Progress: func(string) {},
	}), hosts
}

// run starts d in a bubble and stops it when the returned function is called.
func run(t *testing.T, d *worker.Daemon) func() {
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
	rapid.Check(t, func(rt *rapid.T) {
		failures := rapid.SliceOfN(rapid.IntRange(0, 4), 0, 30).Draw(rt, "failures")
		changes := rapid.SliceOfN(rapid.Custom(func(rt *rapid.T) lab.Change {
			return lab.Change{
				ID:        fleet.MachineID(rapid.SampledFrom([]string{"a", "b", "c", "d"}).Draw(rt, "id")),
				App:       fleet.App(rapid.SampledFrom([]string{"web", "api"}).Draw(rt, "app")),
				Gone:      rapid.Bool().Draw(rt, "gone"),
				Destroyed: rapid.Bool().Draw(rt, "destroyed"),
				Health:    lab.Health(rapid.SampledFrom([]int32{0, 0, 1, 2, 3}).Draw(rt, "health")),
			}
		}), 1, 60).Draw(rt, "changes")
		synctest.Test(t, func(t *testing.T) {
			n, model := newNode(), lab.NewTruth()
			n.fail = func() (before, after error) {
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
			}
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
			if diff := cmp.Diff([]lab.Machine(model.Snapshot()), n.shown(), cmpopts.EquateEmpty()); diff != "" {
				rt.Errorf("the node differs (-truth +node):\n%s", diff)
			}
			if diff := cmp.Diff([]lab.Machine(model.Snapshot()), hosts.Running(place), cmpopts.EquateEmpty()); diff != "" {
				rt.Errorf("the hosts differ (-truth +hosts):\n%s", diff)
			}
			for id := range n.rows {
				if n.ports[id] == 0 {
					rt.Errorf("%s is published with port %d", id, n.ports[id])
				}
			}
			stop()
		})
	})
}

func (n *node) Move(_ context.Context, r *regionv1.MoveRequest, _ ...grpc.CallOption) (*regionv1.MoveResponse, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.rows[r.Id] == "" {
		return nil, status.Error(codes.NotFound, "no such machine")
	}
	return &regionv1.MoveResponse{}, nil
}

func TestAMoveWaitsUntilTheNodeHasHeardOfANewMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, _ := newDaemon(t, newNode(), lab.NewTruth())
		defer run(t, d)()
		if err := errors.Join(d.Idle(t.Context()), d.Hold(t.Context()), d.Offer(t.Context(), lab.Change{ID: "new", App: "web"})); err != nil {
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

// unaware is a node that has not heard of any other worker's machine.
type unaware struct {
	*node
	above uint64 // of the last take-over
}

func (n *unaware) Publish(ctx context.Context, r *regionv1.PublishRequest, o ...grpc.CallOption) (*regionv1.PublishResponse, error) {
	if !r.GetTakeOver() {
		return n.node.Publish(ctx, r, o...)
	}
	n.above = r.GetAbove()
	return &regionv1.PublishResponse{}, nil
}

func TestAFirstTakeOverWinsAtANodeThatHasNotHeardOfTheMachine(t *testing.T) {
	n, truth := &unaware{node: newNode()}, lab.NewTruth()
	d, _ := newDaemon(t, n, truth)
	m := lab.Machine{Place: lab.Place{Region: place.Region, Worker: "old"}, ID: "m", App: "web"}
	truth.Put(m)
	p := worker.NewPlatform(worker.PlatformConfig{Daemons: map[lab.Place]*worker.Daemon{place: d, m.Place: d}, Truth: truth})
	go func() { _ = p.Run(t.Context()) }()
	if err := p.Move(t.Context(), m, place); err != nil || n.above != 1 {
		t.Errorf("above epoch %d, want 1; error: %v", n.above, err)
	}
}

// The node need not hear of a machine that has come and gone meanwhile.
func TestTheNodeHearsTheLatestOfEachMachineInOneCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode()
		d, _ := newDaemon(t, n, lab.NewTruth())
		stop := run(t, d)
		if err := d.Idle(t.Context()); err != nil {
			t.Fatal(err)
		}
		changes := []lab.Change{{ID: "brief", App: "web"}, {ID: "brief", Gone: true}, {ID: "again", App: "web"}, {ID: "again", Gone: true}, {ID: "again", App: "web"}}
		for _, id := range []fleet.MachineID{"a", "b", "c"} {
			changes = append(changes, lab.Change{ID: id, App: "web"})
		}
		if err := d.Offer(t.Context(), changes...); err != nil {
			t.Fatal(err)
		}
		if err := d.Idle(t.Context()); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff([]string{"reconcile", "publish"}, n.calls); diff != "" {
			t.Errorf("calls (-want +got):\n%s", diff)
		}
		stop()
	})
}

func TestAMachineRunsFromBeforeItsNodeHearsOfItUntilAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode()
		d, hosts := newDaemon(t, n, lab.NewTruth())
		now := func(fleet.Region) time.Time { return time.Now() }
		state := func() string {
			return fmt.Sprintf("runs %v, serves %v", len(hosts.Running(place)), len(hosts.Serving(now)))
		}
		var during []string // the state while the node was called
		var down error
		n.fail = func() (before, after error) {
			during = append(during, state())
			return down, nil
		}
		stop := run(t, d)
		if err := d.Idle(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, c := range []lab.Change{{ID: "a", App: "web"}, {ID: "a", Gone: true}} {
			if err := d.Offer(t.Context(), c); err != nil {
				t.Fatal(err)
			}
			if err := d.Idle(t.Context()); err != nil {
				t.Fatal(err)
			}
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
		for _, c := range []lab.Change{{ID: "b", App: "web"}, {ID: "b", Gone: true}} {
			down = errors.New("node is down")
			if err := d.Offer(t.Context(), c); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			synctest.Wait()
			if runs := len(hosts.Running(place)) == 1; runs == c.Gone || len(hosts.Serving(now)) > 0 {
				t.Errorf("with its node down: gone %v, %s", c.Gone, state())
			}
		}
		stop()
	})
}

func TestANodeThatRestartsIsNotCalledAndThenHasTheFullList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, model := newNode(), lab.NewTruth()
		d, hosts := newDaemon(t, n, model)
		stop := run(t, d)
		if err := d.Offer(t.Context(), lab.Change{ID: "a", App: "web"}); err != nil {
			t.Fatal(err)
		}
		if err := d.Idle(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := d.Hold(t.Context()); err != nil {
			t.Fatal(err)
		}
		before := len(n.calls)
		if err := d.Offer(t.Context(), lab.Change{ID: "a", Gone: true}, lab.Change{ID: "b", App: "web"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if left := hosts.Running(place); len(n.calls) != before || len(left) != 1 || left[0].ID != "a" {
			t.Errorf("while it restarts: calls %v, %v runs", n.calls[before:], left)
		}
		clear(n.rows) // it restarts, without its memory
		d.Release()
		if err := d.Idle(t.Context()); err != nil {
			t.Fatal(err)
		}
		if diff := model.Snapshot().Diff(n.shown()); diff != "" || n.calls[before] != "reconcile" {
			t.Errorf("%s after %v", diff, n.calls)
		}
		stop()
	})
}

func TestWhatIsThereFromTheStartGoesInOneReconcile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode()
		n.rows["old"] = "web"
		d, _ := newDaemon(t, n, lab.NewTruth())
		var initial []lab.Change
		for range 2000 {
			initial = append(initial, lab.Change{ID: fleet.MachineID("m" + strings.Repeat("x", len(initial)%100) + string(rune('0'+len(initial)/100))), App: "web"})
		}
		if err := d.Offer(t.Context(), initial...); err != nil {
			t.Fatal(err)
		}
		stop := run(t, d)
		if err := d.Idle(t.Context()); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(n.calls, []string{"reconcile"}) || len(n.rows) != 2000 {
			t.Errorf("calls %v, %d machines", n.calls, len(n.rows))
		}
		stop()
	})
}

func TestIdleSaysWhyTheNodeCannotBeTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode()
		n.fail = func() (error, error) { return errors.New("node is down"), nil }
		d, _ := newDaemon(t, n, lab.NewTruth())
		stop := run(t, d)
		synctest.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := d.Idle(ctx); err == nil || !strings.Contains(err.Error(), "iad/iad-1: reconcile: node is down") {
			t.Errorf("got %v", err)
		}
		stop()
	})
}

func TestAnOfferWaitsWhileTooMuchIsWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, _ := newDaemon(t, newNode(), lab.NewTruth()) // not running
		for range 10_000 {
			if err := d.Offer(t.Context(), lab.Change{ID: "a", App: "web"}); err != nil {
				t.Fatal(err)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		result := make(chan error)
		go func() { result <- d.Offer(ctx, lab.Change{ID: "b", App: "web"}) }()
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
