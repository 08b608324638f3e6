package region_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// host simulates a worker's host with a daemon that follows its instructions.
type host struct {
	*node
	own   regionv1.RegionServiceClient // over the unix socket; reconnects after restarts
	mu    sync.Mutex
	runs  map[string]*regionv1.Machine
	ended chan string // machines that the daemon was told to stop and has stopped
}

// daemon follows the instructions of a node until the test ends.
func (c *cluster) daemon(name string) *host {
	conn, err := rpc.DialSocket(c.nodes[name].addr.Socket)
	if err != nil {
		c.t.Fatal(err)
	}
	h := &host{node: c.nodes[name], own: regionv1.NewRegionServiceClient(conn), runs: map[string]*regionv1.Machine{}, ended: make(chan string, 10)}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan struct{})
	c.t.Cleanup(func() { stop(); <-done; conn.Close() })
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			h.follow(ctx)
			select {
			case <-time.After(50 * time.Millisecond):
			case <-ctx.Done():
			}
		}
	}()
	return h
}

func (h *host) follow(ctx context.Context) {
	in, err := h.own.Instructions(ctx, &regionv1.InstructionsRequest{Client: "test"}, grpc.WaitForReady(true))
	for err == nil {
		var msg *regionv1.InstructionsResponse
		if msg, err = in.Recv(); err != nil {
			return
		}
		if msg.GetList() != nil {
			err = h.list(ctx)
		}
		if id := msg.GetSuperseded().GetId(); id != "" {
			err = h.end(ctx, id)
		}
	}
}

func (h *host) list(ctx context.Context) error {
	s, err := h.own.Reconcile(ctx)
	if err != nil {
		return err
	}
	h.mu.Lock()
	for _, m := range h.runs {
		_ = s.Send(&regionv1.ReconcileRequest{Part: &regionv1.ReconcileRequest_Machine{Machine: m}})
	}
	h.mu.Unlock()
	_, err = s.CloseAndRecv()
	return err
}

func (h *host) end(ctx context.Context, id string) error {
	h.mu.Lock()
	m := h.runs[id]
	delete(h.runs, id)
	h.mu.Unlock()
	if m != nil {
		m.State = regionv1.MachineState_MACHINE_STATE_STOPPING
		if _, err := h.own.Publish(ctx, &regionv1.PublishRequest{Machines: []*regionv1.Machine{m}}); err != nil {
			return err
		}
	}
	_, err := h.own.Withdraw(ctx, &regionv1.WithdrawRequest{Ids: []string{id}})
	if err == nil && m != nil {
		h.ended <- id
	}
	return err
}

// boot starts a copy and publishes it, optionally as a take-over.
func (h *host) boot(m *regionv1.Machine, take bool, above uint64) *regionv1.Taken {
	h.t.Helper()
	h.mu.Lock()
	h.runs[m.GetId()] = m
	h.mu.Unlock()
	var r *regionv1.PublishResponse
	eventually(h.t, h.name+" knows what its daemon runs, and stops no copy of it", func() bool {
		var err error
		r, err = h.own.Publish(minute(h.t), &regionv1.PublishRequest{Machines: []*regionv1.Machine{m}, TakeOver: take, Above: above}, grpc.WaitForReady(true))
		if err != nil && !strings.Contains(err.Error(), "then try again") && !strings.Contains(err.Error(), "try again with --app") {
			h.t.Fatalf("publish on %s: %v", h.name, err)
		}
		return err == nil
	})
	if !take {
		return nil
	}
	return r.GetTaken()[0]
}

func (h *host) stops(id string) {
	h.t.Helper()
	select {
	case got := <-h.ended:
		if got != id {
			h.t.Errorf("%s stopped %s, want %s", h.name, got, id)
		}
	case <-time.After(time.Minute):
		h.t.Fatalf("%s did not stop %s within a minute", h.name, id)
	}
}

// serves returns the workers whose copies of an app's machines get traffic, according
// to a node.
func (n *node) serves(app string) (out []string) {
	for _, m := range n.list(app) {
		if m.GetRoutable() {
			out = append(out, m.GetWorker())
		}
	}
	return out
}

func starting(m *regionv1.Machine) *regionv1.Machine {
	m.State = regionv1.MachineState_MACHINE_STATE_STARTING
	return m
}

// A machine moves within its region. The old copy serves until the new one does, and
// then stops. A restart of a node does not change that, and a destroy ends the machine
// everywhere.
func TestMachineIsHandedOver(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1", "w2", "w3")
	c.together()
	w1, w2 := c.daemon("w1"), c.daemon("w2")
	w1.boot(mach("m", "web"), false, 0)
	c.nodes["w2"].list("web", w1.publish(mach("m", "web")).GetStanding()...)

	taken := w2.boot(starting(mach("m", "web")), true, 0)
	if taken.GetEpoch() != 2 || !slices.Equal(taken.GetOthers(), []string{"iad/w1"}) ||
		taken.GetNext() != "epoch 2; iad/w1 serves traffic until this copy is started: firebreak machine takeover m --state started" {
		t.Errorf("taken %v", taken)
	}
	if got := c.nodes["w2"].serves("web"); !slices.Equal(got, []string{"w1"}) {
		t.Errorf("while the new copy starts, %v serve", got)
	}
	w2.boot(mach("m", "web"), false, 0)
	w1.stops("m")
	for _, n := range c.nodes {
		eventually(t, n.name+" shows the new copy alone", func() bool {
			all := n.list("web")
			return len(all) == 1 && all[0].GetWorker() == "w2" && all[0].GetRoutable() && !all[0].GetContested()
		})
	}

	// The old worker takes over again, and the other node restarts before it has
	// received that.
	w2.node.stop()
	w1.boot(mach("m", "web"), true, 0)
	c.start("w2")
	w2.stops("m")
	eventually(t, "w1 alone has it", func() bool {
		n := c.nodes["w3"]
		return len(n.list("web")) == 1 && slices.Equal(n.serves("web"), []string{"w1"})
	})

	// A destroy works at any node.
	r, err := c.nodes["w3"].daemon.Destroy(minute(t), &regionv1.DestroyRequest{Id: "m"})
	if err != nil || !slices.Equal(r.GetStops(), []string{"iad/w1"}) {
		t.Fatalf("destroy: %v, %v", r, err)
	}
	w1.stops("m")
	eventually(t, "nobody shows it", func() bool { return len(c.nodes["w1"].list("web")) == 0 })
	c.nodes["w2"].list("web", r.GetWritten().GetPoints()...)
	if _, err = c.nodes["w2"].daemon.Publish(minute(t), &regionv1.PublishRequest{Machines: []*regionv1.Machine{starting(mach("m", "web"))}, TakeOver: true}); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("take-over of a destroyed machine: %v", err)
	}
}

// If two copies are contested, a take-over keeps one of them. If the other daemon
// receives no instructions, its copy keeps running but is hidden.
func TestATakeOverEndsAContest(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1", "w2")
	c.together()
	w1, w2 := c.nodes["w1"], c.nodes["w2"]
	w1.publish(mach("m", "web"))
	w2.publish(mach("m", "web"))
	eventually(t, "it is contested", func() bool { return w1.warns(`"m"`, `"w1" and "w2"`, "firebreak machine takeover m") })
	take := &regionv1.PublishRequest{Machines: []*regionv1.Machine{{Id: "m"}}, TakeOver: true}
	if _, err := w1.daemon.Publish(minute(t), take); status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "firebreak machine confirm") {
		t.Errorf("before the daemon's list: %v", err)
	}
	if _, err := w1.reconcile(false, mach("m", "web")); err != nil {
		t.Fatal(err)
	}
	r, err := w1.daemon.Publish(minute(t), take)
	if err != nil || r.GetTaken()[0].GetNext() != "epoch 2; this copy serves traffic, and the copy on iad/w2 stops" {
		t.Fatalf("%v, %v", r, err)
	}
	for _, n := range c.nodes {
		eventually(t, "w1's copy alone counts on "+n.name, func() bool {
			return slices.Equal(n.serves("web"), []string{"w1"}) && !n.warns("firebreak machine takeover m")
		})
	}
}
