package global_test

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"github.com/firebreak-dev/firebreak/global"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

const fleetName = "test"

// generation is the generation of every region in these tests.
var generation = appreport.Generation{Number: 1, Bits: 0xfeed}

// world is a global cluster on loopback addresses, with a certificate authority for its
// clients.
type world struct {
	t         *testing.T
	authority *certtest.Authority
	dir       string
	observe   bool
	budget    sqlite.Budget
}

func newWorld(t *testing.T) *world {
	t.Helper()
	a := certtest.New(t, fleetName)
	return &world{t: t, authority: a, dir: t.TempDir()}
}

func (w *world) identity(id identity.ID) *identity.Source {
	w.t.Helper()
	id.Fleet = fleetName
	return w.authority.Source(id, "127.0.0.1")
}

// streamFor limits each stream of a test, so that a stream that hangs fails with its
// own error.
const streamFor = 2 * time.Minute

// running is a node that runs until stop is called.
type running struct {
	*global.Node
	name string
	stop func()
}

// start starts a node; seeds are gossip addresses.
func (w *world) start(name string, seeds ...string) *running {
	w.t.Helper()
	level := slog.LevelError + 1
	if testing.Verbose() {
		level = slog.LevelInfo
	}
	n, err := global.New(w.t.Context(), global.Config{
		Fleet: fleetName, Node: fleet.Worker(name), Data: filepath.Join(w.dir, name),
		Identity: w.identity(identity.ID{Role: identity.Global, Name: name}),
		Gossip:   "127.0.0.1:0", GRPC: "127.0.0.1:0", Seeds: seeds, Durability: sqlite.OS, Budget: w.budget, BrakeObserve: w.observe,
		Logger: slog.New(slog.NewTextHandler(w.t.Output(), &slog.HandlerOptions{Level: level})).With("node", name),
	})
	if err != nil {
		w.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(w.t.Context()))
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	r := &running{Node: n, name: name}
	stopped := false
	r.stop = func() {
		if stopped {
			return
		}
		stopped = true
		cancel()
		if err := <-done; err != nil {
			w.t.Errorf("%s: %v", name, err)
		}
	}
	w.t.Cleanup(r.stop)
	return r
}

// trio starts three connected nodes.
func (w *world) trio() []*running {
	a := w.start("g1")
	b := w.start("g2", a.Addresses().Gossip)
	c := w.start("g3", a.Addresses().Gossip)
	return []*running{a, b, c}
}

func (w *world) dial(n *running, id identity.ID) *grpc.ClientConn {
	w.t.Helper()
	conn, err := rpc.Dial(n.Addresses().GRPC, w.identity(id), identity.HasRole(fleetName, identity.Global))
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { _ = conn.Close() })
	eventually(w.t, "connect to "+n.name, func() error { // the first attempts may fail until the connection is up
		if s := conn.GetState(); s != connectivity.Ready {
			conn.Connect()
			return fmt.Errorf("it is %v", s)
		}
		return nil
	})
	return conn
}

func (w *world) operator(n *running) *grpc.ClientConn {
	return w.dial(n, identity.ID{Role: identity.Operator, Name: "op"})
}

// addRegion adds a region at node n, as soon as n serves.
func (w *world) addRegion(n *running, region string) {
	w.t.Helper()
	op := globalv1.NewOperatorServiceClient(w.operator(n))
	eventually(w.t, "add region "+region, func() error {
		_, err := op.AddRegion(w.t.Context(), &globalv1.AddRegionRequest{Region: region, Generation: wire.EncodeGeneration(generation)})
		return err
	})
}

// eventually repeats fn until it returns nil.
func eventually(t *testing.T, what string, fn func() error) {
	t.Helper()
	began := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for {
		err := fn()
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatalf("%s: %v", what, err)
		case <-ticker.C:
			ticker.Reset(20*time.Millisecond + time.Since(began)/10) // poll less often as the wait grows
		}
	}
}

// gateway is a report session that the test drives message by message.
type gateway struct {
	t      *testing.T
	region fleet.Region
	name   fleet.Worker
	stream globalv1.ReportService_ReportClient
	last   *globalv1.OwnReport // the newest that was received
}

// report opens a report session for a gateway, with the given first message.
func (w *world) report(n *running, region, name string, hello *globalv1.ReportHello) *gateway {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), streamFor)
	w.t.Cleanup(cancel)
	conn := w.dial(n, identity.ID{Role: identity.Gateway, Region: region, Name: name})
	stream, err := globalv1.NewReportServiceClient(conn).Report(ctx)
	if err != nil {
		w.t.Fatal(err)
	}
	if hello == nil {
		hello = &globalv1.ReportHello{Region: region, Reporter: name, Generation: wire.EncodeGeneration(generation)}
	}
	g := &gateway{t: w.t, region: fleet.Region(region), name: fleet.Worker(name), stream: stream}
	g.send(&globalv1.ReportRequest{Part: &globalv1.ReportRequest_Hello{Hello: hello}})
	return g
}

func (g *gateway) send(m *globalv1.ReportRequest) {
	g.t.Helper()
	if err := g.stream.Send(m); err != nil {
		g.t.Logf("send: %v", err) // Recv returns the reason
	}
}

func (g *gateway) presence(records ...appreport.Record) {
	g.t.Helper()
	batch := &globalv1.PresenceBatch{}
	for _, r := range records {
		batch.Presence = append(batch.Presence, wire.EncodeRecord(r))
	}
	g.send(&globalv1.ReportRequest{Part: &globalv1.ReportRequest_Presence{Presence: batch}})
}

func (g *gateway) record(app string, class appreport.Class, timestamp int64) appreport.Record {
	r := appreport.Record{
		Region: g.region, App: fleet.App(app), Class: class,
		Rank: appreport.Rank{Generation: generation, Timestamp: uint64(timestamp), Reporter: g.name},
	}
	if class == 0 {
		r.WithdrawnSince = timestamp
	}
	return r
}

// next returns the next message for which pick returns a value.
func next[T any](g *gateway, pick func(*globalv1.ReportResponse) *T) *T {
	g.t.Helper()
	for {
		m, err := g.stream.Recv()
		if err != nil {
			g.t.Fatalf("session of %s: %v", g.name, err)
		}
		if m.GetOwn() != nil {
			g.last = m.GetOwn()
		}
		if got := pick(m); got != nil {
			return got
		}
	}
}

// confirmed answers the newest token with c and waits until the global node accepts it.
// The confirmation counts for ConfirmedFor.
func (g *gateway) confirmed(c *globalv1.Confirmation) {
	g.t.Helper()
	for {
		g.send(&globalv1.ReportRequest{Part: &globalv1.ReportRequest_Confirmation{Confirmation: c}})
		token := next(g, func(m *globalv1.ReportResponse) *globalv1.Token {
			if len(g.last.GetConfirmedReporters()) > 0 {
				return &globalv1.Token{}
			}
			return m.GetToken()
		})
		if len(g.last.GetConfirmedReporters()) > 0 {
			return
		}
		c.Token = token.GetToken()
	}
}

func (g *gateway) accepted() uint64 {
	g.t.Helper()
	return next(g, (*globalv1.ReportResponse).GetAccepted).GetPresence()
}

func (g *gateway) refused() *globalv1.ReportRefused {
	g.t.Helper()
	return next(g, (*globalv1.ReportResponse).GetRefused)
}

func (g *gateway) own() *globalv1.OwnReport {
	g.t.Helper()
	return next(g, (*globalv1.ReportResponse).GetOwn)
}

// ended returns the error with which the session ended.
func (g *gateway) ended() error {
	g.t.Helper()
	for {
		if _, err := g.stream.Recv(); err != nil {
			return err
		}
	}
}

func nowMs() int64 { return time.Now().UnixMilli() }

// presenceClass returns different classes for successive values of i.
func presenceClass(i int) appreport.Class { return appreport.Class(i % 7) }
