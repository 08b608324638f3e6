//go:build integration

package wrongapp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/region/worker"
)

// host is a worker of a life: a real node and a real daemon, with two fake sources.
type host struct {
	life         *life
	name         string
	gossip, grpc netip.AddrPort
	sockets      []netip.AddrPort // for programs whose port somebody else than Docker chooses
	docker       *docker
	sources      []*source // the first is Docker
	boot         int
	dead         bool // for ever

	node   *node   // nil while it is down
	daemon *daemon // likewise
}

type node struct {
	regionv1.RegionServiceClient
	port *link.Port
	stop func()
}

type daemon struct {
	*worker.Daemon
	gate gate
	hung bool
	stop func()
}

func (h *host) path(suffix string) string { return filepath.Join(h.life.dir, h.name+suffix) }

func (h *host) bootID() string { return fmt.Sprint("boot", h.boot) }

// logger returns a logger whose file stays if the test fails.
func (l *life) logger(name string) *slog.Logger {
	file, err := os.OpenFile(filepath.Join(l.dir, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	harness.Check(l.t, err)
	l.t.Cleanup(func() { _ = file.Close() })
	return slog.New(slog.NewTextHandler(file, nil))
}

func (h *host) startNode() {
	l := h.life
	var seeds []string
	for _, other := range l.hosts {
		if other != h {
			seeds = append(seeds, other.gossip.String())
		}
	}
	port := l.links.Open(link.Node(h.name))
	n, err := region.New(l.t.Context(), region.Config{
		Fleet: fleettest.Name, Region: home, Node: fleet.Worker(h.name), Boot: h.bootID(), Generation: l.generation,
		Identity: l.fleet.Source(identity.ID{Role: identity.Gateway, Region: home, Name: h.name}),
		Gateway:  true, Globals: []string{l.global}, Seeds: seeds, ProbeInterval: 300 * time.Millisecond,
		Gossip: h.gossip.String(), GRPC: h.grpc.String(), Socket: h.path(".sock"), Network: port,
		Data: h.path(""), Durability: sqlite.OS, Logger: l.logger(h.name), Version: "test",
	})
	harness.Check(l.t, err)
	conn, err := rpc.DialSocket(h.path(".sock"))
	harness.Check(l.t, err)
	h.node = &node{RegionServiceClient: regionv1.NewRegionServiceClient(conn), port: port}
	h.node.stop = l.fleet.Go(func(ctx context.Context) error {
		defer conn.Close()
		defer port.Close()
		if err := n.Run(ctx); err != nil {
			l.t.Logf("node %s: %v", h.name, err) // expected after killNode
		}
		return nil
	})
}

func (h *host) stopNode() {
	if h.node != nil {
		h.node.stop()
		h.node = nil
	}
}

// killNode ends the node without a word to its peers.
func (h *host) killNode() {
	if h.node != nil {
		h.node.port.Kill()
		h.stopNode()
	}
}

// routes returns the routes that the node gives to proxies.
func (n *node) routes(ctx context.Context) (map[route]bool, error) {
	routes := map[route]bool{}
	stream, err := n.ListMachines(ctx, &regionv1.ListMachinesRequest{})
	for err == nil {
		var part *regionv1.ListMachinesResponse
		part, err = stream.Recv()
		for _, m := range part.GetMachines() {
			if e, candidate := endpoint.Of(m); candidate {
				routes[routeOf(e)] = true
			}
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return routes, err
}

func (h *host) startDaemon() {
	l := h.life
	d := &daemon{}
	holdCall := func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		d.gate.pass()
		return call(ctx, method, req, reply, conn, opts...)
	}
	holdStream := func(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
		d.gate.pass()
		return open(ctx, desc, conn, method, opts...)
	}
	conn, err := rpc.DialSocket(h.path(".sock"), grpc.WithChainUnaryInterceptor(holdCall), grpc.WithChainStreamInterceptor(holdStream))
	harness.Check(l.t, err)
	cfg := worker.Config{Node: regionv1.NewRegionServiceClient(conn), Logger: l.logger(h.name).With("role", "daemon")}
	for _, s := range h.sources {
		cfg.Sources = append(cfg.Sources, s.forDaemon(&d.gate))
	}
	d.Daemon, err = worker.New(cfg)
	harness.Check(l.t, err)
	d.stop = l.fleet.Go(func(ctx context.Context) error {
		defer conn.Close()
		return d.Run(ctx)
	})
	l.t.Cleanup(d.resume)
	h.daemon = d
}

func (h *host) stopDaemon() {
	if d := h.daemon; d != nil {
		d.resume()
		d.stop()
		h.daemon = nil
	}
}

func (d *daemon) hang() {
	d.gate.closed.Lock()
	d.hung = true
}

func (d *daemon) resume() {
	if d.hung {
		d.hung = false
		d.gate.closed.Unlock()
	}
}

// publishes reports whether the host's node and daemon both work.
func (h *host) publishes() bool { return h.node != nil && h.daemon != nil && !h.daemon.hung }

// awaitDaemon waits until the daemon has reached its node, and knows which sources are dead.
func (h *host) awaitDaemon() {
	t := h.life.t
	until(t, "the daemon of "+h.name+" follows its sources", func() error {
		for _, s := range h.sources {
			fails := func(p worker.Problem) bool { return p.Kind == worker.SourceFails && p.Source == s.name }
			if slices.ContainsFunc(h.daemon.Problems(), fails) != s.isDead() || len(h.daemon.Awaited()) > 0 {
				return fmt.Errorf("its problems are %v", h.daemon.Problems())
			}
		}
		return h.daemon.Ready()
	})
}
