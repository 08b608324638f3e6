package region_test

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// warns reports whether an alarm of the node contains all words.
func (n *node) warns(words ...string) bool {
	for _, a := range n.status().GetAlarms() {
		has := true
		for _, w := range words {
			has = has && strings.Contains(a, w)
		}
		if has {
			return true
		}
	}
	return false
}

// cable is the network of a host; the test can disconnect the mesh.
type cable struct {
	network.Host
	cut atomic.Bool
}

func (c *cable) ListenPacket(addr string) (net.PacketConn, error) {
	conn, err := c.Host.ListenPacket(addr)
	return &cutConn{conn, c}, err
}

type cutConn struct {
	net.PacketConn
	cable *cable
}

func (c *cutConn) WriteTo(b []byte, to net.Addr) (int, error) {
	if c.cable.cut.Load() {
		return len(b), nil
	}
	return c.PacketConn.WriteTo(b, to)
}

func (c *cutConn) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, from, err := c.PacketConn.ReadFrom(b)
		if err != nil || !c.cable.cut.Load() {
			return n, from, err
		}
	}
}

// asked opens a watch without interests and waits until its status tells whether the
// daemon must send a list.
func asked(t *testing.T, s regionv1.RegionService_WatchClient, want bool) {
	t.Helper()
	for {
		ev, err := s.Recv()
		if err != nil {
			t.Fatalf("the daemon is not told reconcile = %v: %v", want, err)
		}
		if ev.GetStatus() != nil && ev.GetStatus().GetReconcile() == want {
			return
		}
	}
}

// A worker that was disconnected, evicted and connected again has its machines on every
// node, marked as unconfirmed. Its node raises an alarm and asks the daemon for its
// list.
func TestWorkerThatWasEvictedWhileItRanAsksItsDaemon(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1", "w2")
	cable := &cable{}
	cfg := c.config("w3")
	cfg.Network = cable
	c.startWith("w3", cfg)
	c.together()
	w1, w3 := c.nodes["w1"], c.nodes["w3"]
	if _, err := w3.daemon.SetWorker(t.Context(), &regionv1.SetWorkerRequest{Capacity: `{"cpu": 8}`, Draining: true}); err != nil {
		t.Fatal(err)
	}
	w1.list("web", w3.publish(mach("m1", "web"), mach("m2", "web")).GetPoints()...)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute) // lasts until the test ends
	defer cancel()
	watch, err := w3.daemon.Watch(ctx)
	if err == nil {
		err = watch.Send(&regionv1.WatchRequest{Part: &regionv1.WatchRequest_Hello{Hello: &regionv1.WatchHello{Client: "daemon"}}})
	}
	if err != nil {
		t.Fatal(err)
	}

	cable.cut.Store(true)
	admin := adminv1.NewAdminServiceClient(w1.conns[0])
	eventually(t, "w3 is given up, and evicted", func() bool {
		_, err := admin.EvictWorker(minute(t), &adminv1.EvictWorkerRequest{Worker: "w3", AllowShrink: true})
		if err != nil && (status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "try again in a few seconds")) {
			t.Fatalf("soon after w3 fell silent: %v", err)
		}
		return err == nil
	})
	for _, m := range w1.status().GetMembers() {
		if m.GetNode() == "w3" {
			t.Errorf("an evicted worker is listed as %s", m.GetState())
		}
	}
	cable.cut.Store(false)
	asked(t, watch, true)
	eventually(t, "w3 has the alarm", func() bool { return w3.warns("Worker w3 was evicted", "firebreak machine confirm") })
	for _, m := range w3.list("web") {
		if !m.GetUnconfirmed() {
			t.Errorf("%s is confirmed before its daemon spoke", m.GetId())
		}
	}
	for _, n := range []*node{w1, w3} {
		eventually(t, n.name+" has its machines again", func() bool { return len(n.list("web")) == 2 })
	}
	eventually(t, "its daemon's list is taken", func() bool {
		_, err := w3.reconcile(false, mach("m1", "web"), mach("m2", "web"))
		return err == nil
	})
	asked(t, watch, false)
	if w3.warns("machine confirm") {
		t.Errorf("alarms after the list: %q", w3.status().GetAlarms())
	}
	eventually(t, "it is described as before", func() bool {
		rows, _, err := w1.query(`SELECT m.id FROM fleet_machines m JOIN fleet_workers w USING (worker) WHERE w.worker = 'w3' AND w.state = 'draining' AND w.capacity LIKE '%cpu%'`)
		return err == nil && len(rows) == 2
	})
}

// A node that is no gateway announces no gRPC address. It is found at the address of its
// UDP port, with the gRPC port of the node that evicts.
func TestWorkerThatAnswersOnlyOverTCPIsNotEvicted(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1")
	w1 := c.nodes["w1"]
	_, port, _ := net.SplitHostPort(w1.addr.GRPC)
	cable, host := &cable{}, loopback.Host()
	cfg := c.config("w2")
	cfg.Network, cfg.Gossip, cfg.GRPC = cable, host+":0", host+":"+port
	w2 := c.startWith("w2", cfg)
	c.together()
	cable.cut.Store(true)
	admin := adminv1.NewAdminServiceClient(w1.conns[0])
	evict := func() error {
		_, err := admin.EvictWorker(minute(t), &adminv1.EvictWorkerRequest{Worker: "w2", AllowShrink: true})
		return err
	}
	eventually(t, "the refusal names its UDP port", func() bool {
		err := evict()
		if err == nil {
			t.Fatal("w2 was evicted while it answers")
		}
		return strings.Contains(err.Error(), "cannot reach any peer; check its UDP port "+w2.addr.Gossip)
	})
	w2.stop()
	if err := evict(); err != nil {
		t.Errorf("after it has stopped: %v", err)
	}
}
