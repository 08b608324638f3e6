package region_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	"github.com/firebreak-dev/firebreak/internal/testkit/shortdir"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region"
)

// cluster is a region on loopback addresses.
type cluster struct {
	t     *testing.T
	dir   string
	host  string // address of all nodes
	ca    *certtest.Authority
	nodes map[string]*node
	seeds []string

	schema string                      // directory of schema files; empty for none
	now    map[string]func() time.Time // clocks of nodes that do not use the real time
}

// node is a running node with the connection of its daemon.
type node struct {
	*cluster
	name   string
	n      *region.Node
	addr   region.Addresses
	daemon regionv1.RegionServiceClient // over the unix socket
	conns  []*grpc.ClientConn
	cancel context.CancelFunc
	done   chan error
}

func newCluster(t *testing.T, names ...string) *cluster {
	t.Helper()
	ca := certtest.New(t, "acme")
	// The path of a unix socket must be short, and the test's own directory may be too
	// long.
	dir := shortdir.New(t)
	c := &cluster{t: t, dir: dir, host: loopback.Host(), ca: ca, nodes: map[string]*node{}}
	for i, name := range names {
		n := c.start(name)
		if i == 0 {
			c.seeds = []string{n.addr.Gossip}
		}
	}
	return c
}

func (c *cluster) identity(id identity.ID) *identity.Source {
	c.t.Helper()
	return c.ca.Source(id, c.host)
}

var ports atomic.Int32

// lastingAddress returns an address that stays free while its node is stopped. Its port is below those
// that the kernel gives to the listeners on port 0.
func (c *cluster) lastingAddress() string {
	return fmt.Sprintf("%s:%d", c.host, 20_000+ports.Add(1)%10_000)
}

func (c *cluster) config(name string) region.Config {
	return region.Config{
		Fleet: "acme", Region: "iad", Node: fleet.Worker(name), Locality: "us-east",
		Generation: gossip.Generation{Number: 1, Bits: 7},
		Data:       filepath.Join(c.dir, name), Identity: c.identity(identity.ID{Fleet: "acme", Role: identity.Node, Region: "iad", Name: name}),
		Gossip: c.lastingAddress(), Seeds: c.seeds, GRPC: c.lastingAddress(), Socket: filepath.Join(c.dir, name+".sock"), Admin: c.host + ":0", HTTP: c.host + ":0",
		Schema: c.schema, Durability: sqlite.OS, Version: "test", Logger: c.logger(name), Now: c.now[name],
	}
}

func (c *cluster) logger(name string) *slog.Logger {
	if os.Getenv("FIREBREAK_TEST_LOG") == "" {
		return nil
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).With("test", name)
}

// start starts a node, or restarts it with its disk and ports.
func (c *cluster) start(name string) *node {
	c.t.Helper()
	cfg := c.config(name)
	if old := c.nodes[name]; old != nil {
		cfg.Gossip, cfg.GRPC = old.addr.Gossip, old.addr.GRPC
		cfg.Seeds = nil
		for other, o := range c.nodes {
			if other != name {
				cfg.Seeds = append(cfg.Seeds, o.addr.Gossip)
			}
		}
	}
	return c.startWith(name, cfg)
}

func (c *cluster) startWith(name string, cfg region.Config) *node {
	c.t.Helper()
	rn, err := region.New(c.t.Context(), cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	n := &node{cluster: c, name: name, n: rn, addr: rn.Addresses(), cancel: cancel, done: make(chan error, 1)}
	go func() { n.done <- rn.Run(ctx) }()
	c.nodes[name] = n
	c.t.Cleanup(n.stop)
	conn, err := rpc.DialSocket(n.addr.Socket)
	if err != nil {
		c.t.Fatal(err)
	}
	n.conns = append(n.conns, conn)
	n.daemon = regionv1.NewRegionServiceClient(conn)
	return n
}

// stop stops a node as SIGTERM does.
func (n *node) stop() {
	if n.cancel == nil {
		return
	}
	for _, conn := range n.conns {
		conn.Close()
	}
	n.cancel()
	n.cancel = nil
	if err := <-n.done; err != nil {
		n.t.Errorf("node %s: %v", n.name, err)
	}
}

// dial connects over TCP with a certificate for id.
func (n *node) dial(id identity.ID) regionv1.RegionServiceClient {
	n.t.Helper()
	conn, err := rpc.Dial(n.addr.GRPC, n.identity(id), identity.InRegion("acme", "iad", identity.Node, identity.Gateway))
	if err != nil {
		n.t.Fatal(err)
	}
	n.conns = append(n.conns, conn)
	return regionv1.NewRegionServiceClient(conn)
}

// nobody returns an address without a listener.
func nobody(t *testing.T) string {
	t.Helper()
	address, err := loopback.Free()
	if err != nil {
		t.Fatal(err)
	}
	return address
}

// minute returns a context for a call that takes much less than a minute, even on a
// busy machine.
func minute(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// eventually calls `look` until it returns true.
func eventually(t *testing.T, what string, look func() bool) {
	t.Helper()
	began := time.Now()
	deadline, tick := time.After(time.Minute), time.NewTicker(20*time.Millisecond)
	defer tick.Stop()
	for !look() {
		select {
		case <-deadline:
			t.Fatalf("not within a minute: %s", what)
		case <-tick.C:
			tick.Reset(20*time.Millisecond + time.Since(began)/10) // poll less often as the wait grows
		}
	}
}

func mach(id, app string) *regionv1.Machine {
	return &regionv1.Machine{
		Id: id, App: app, State: regionv1.MachineState_MACHINE_STATE_STARTED,
		Addresses: []string{"10.0.0.1"}, Services: []*regionv1.Service{{Name: "http", Port: 80}},
	}
}

func (n *node) publish(ms ...*regionv1.Machine) *regionv1.Written {
	n.t.Helper()
	resp, err := n.daemon.Publish(minute(n.t), &regionv1.PublishRequest{Machines: ms}, grpc.WaitForReady(true))
	if err != nil {
		n.t.Fatalf("publish on %s: %v", n.name, err)
	}
	return resp.GetWritten()
}

func (n *node) withdraw(ids ...string) *regionv1.WithdrawResponse {
	n.t.Helper()
	resp, err := n.daemon.Withdraw(minute(n.t), &regionv1.WithdrawRequest{Ids: ids})
	if err != nil {
		n.t.Fatalf("withdraw on %s: %v", n.name, err)
	}
	return resp
}

func (n *node) reconcile(shrink bool, ms ...*regionv1.Machine) (*regionv1.ReconcileResponse, error) {
	n.t.Helper()
	s, err := n.daemon.Reconcile(minute(n.t), grpc.WaitForReady(true))
	if err != nil {
		n.t.Fatal(err)
	}
	send := func(r *regionv1.ReconcileRequest) {
		if err := s.Send(r); err != nil && !errors.Is(err, io.EOF) {
			n.t.Fatal(err)
		}
	}
	if shrink {
		send(&regionv1.ReconcileRequest{Part: &regionv1.ReconcileRequest_Options{Options: &regionv1.ReconcileOptions{AllowShrink: true}}})
	}
	for _, m := range ms {
		send(&regionv1.ReconcileRequest{Part: &regionv1.ReconcileRequest_Machine{Machine: m}})
	}
	return s.CloseAndRecv()
}

// list returns an app's machines according to a node, after it has received the points.
func (n *node) list(app string, after ...*clusterv1.Point) []*regionv1.Machine {
	n.t.Helper()
	s, err := n.daemon.ListMachines(minute(n.t), &regionv1.ListMachinesRequest{App: app, After: &regionv1.After{Points: after, TimeoutMs: 60_000}}, grpc.WaitForReady(true))
	if err != nil {
		n.t.Fatal(err)
	}
	var out []*regionv1.Machine
	for {
		r, err := s.Recv()
		if errors.Is(err, io.EOF) {
			return out
		}
		if err != nil {
			n.t.Fatalf("list on %s: %v", n.name, err)
		}
		out = append(out, r.GetMachines()...)
	}
}

// query returns the rows of a statement as text, and the final message. It repeats a
// query that exceeded its time limit on a busy machine.
func (n *node) query(sql string) (rows [][]string, end *regionv1.QueryEnd, err error) {
	n.t.Helper()
	eventually(n.t, n.name+" answers "+sql, func() bool {
		rows, end, err = n.queryOnce(sql)
		return status.Code(err) != codes.ResourceExhausted
	})
	return rows, end, err
}

func (n *node) queryOnce(sql string) (rows [][]string, end *regionv1.QueryEnd, err error) {
	n.t.Helper()
	s, err := n.daemon.Query(minute(n.t), &regionv1.QueryRequest{Sql: sql}, grpc.WaitForReady(true))
	if err != nil {
		n.t.Fatal(err)
	}
	for {
		r, err := s.Recv()
		if errors.Is(err, io.EOF) {
			return rows, end, nil
		}
		if err != nil {
			return nil, nil, err
		}
		for _, row := range r.GetRows() {
			var vals []string
			for _, v := range row.GetValues() {
				switch k := v.GetKind().(type) {
				case *clusterv1.Value_Text:
					vals = append(vals, string(k.Text))
				case *clusterv1.Value_Integer:
					vals = append(vals, fmt.Sprint(k.Integer))
				default:
					vals = append(vals, "?")
				}
			}
			rows = append(rows, vals)
		}
		if r.GetEnd() != nil {
			end = r.GetEnd()
		}
	}
}

func (n *node) status() *regionv1.StatusResponse {
	n.t.Helper()
	st, err := n.daemon.Status(minute(n.t), &regionv1.StatusRequest{}, grpc.WaitForReady(true))
	if err != nil {
		n.t.Fatalf("status of %s: %v", n.name, err)
	}
	return st
}

// together waits until every node is ready and connected to every other one.
func (c *cluster) together() {
	c.t.Helper()
	for _, n := range c.nodes {
		eventually(c.t, n.name+" is ready and has met everybody", func() bool {
			st := n.status()
			met := 0
			for _, m := range st.GetMembers() {
				if m.GetConnected() && m.GetState() == "alive" {
					met++
				}
			}
			return st.GetFit() && met == len(c.nodes)-1
		})
	}
}
