package poolstream

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/progress"
)

// maxStreams bounds the streams of all clients. A proxy needs one for each of its processes.
const maxStreams = 1024

// Config configures a Server.
type Config struct {
	Catalog  *catalog.Client       // run by the caller; required
	Routes   bool                  // the Catalog keeps routes
	Checkers *progress.Checkers    // counts the canaries; may be nil
	Logger   *slog.Logger          // nil discards
	Metrics  prometheus.Registerer // nil leaves metrics unregistered
}

// Server implements the service. It authenticates nobody. Safe for concurrent use.
type Server struct {
	poolv1.UnimplementedPoolServiceServer

	// Set by New, then constant.
	cfg     Config
	metrics *metrics
	count   func(app string, at netip.AddrPort, requests, errors uint64)

	crash      atomic.Pointer[error]     // see TakeCrash
	reportedAt atomic.Pointer[time.Time] // of the last valid call of ReportCounts

	mu      sync.Mutex // guards clients
	clients map[*client]struct{}
}

// New returns a Server, which works once it is registered.
func New(cfg Config) *Server {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	return &Server{cfg: cfg, metrics: newMetrics(cfg.Metrics), count: cfg.Catalog.Count, clients: map[*client]struct{}{}}
}

// Register adds the service to a gRPC server. A Server may have several.
func (s *Server) Register(r grpc.ServiceRegistrar) { poolv1.RegisterPoolServiceServer(r, s) }

var errNoRoutes = status.Error(codes.FailedPrecondition,
	"this edge keeps no routes: set routes = true in the table [pools] of its configuration file, and restart it")

// WatchPools implements [poolv1.PoolServiceServer].
func (s *Server) WatchPools(stream stream) error {
	first, err := stream.Recv()
	if err != nil {
		return ignoreEOF(err)
	}
	if first.GetRoutes() && !s.cfg.Routes {
		return errNoRoutes
	}
	c := newClient(s, stream, first)
	if !s.add(c) {
		return status.Errorf(codes.ResourceExhausted, "stream limit reached (%d): follow all pools on one stream", maxStreams)
	}
	s.cfg.Logger.Info("a proxy follows pools", "client", c.name, "canary", c.checks != nil)
	s.metrics.streams.Inc()
	defer s.metrics.streams.Dec()
	err = c.run(stream.Context(), first)
	s.cfg.Logger.Info("a proxy no longer follows pools", "client", c.name, "err", err)
	s.end(c)
	return err
}

// end removes a client whose stream has ended, and releases those who wait for it. The catalog checks at
// once when a canary leaves, so a crash counts against the rows that are on trial at this moment.
func (s *Server) end(c *client) {
	c.sent.Set(progress.All, nil)
	defer s.remove(c) // last, so that a check without this client approves nothing
	if c.checks == nil {
		return
	}
	var crash error
	if !c.closed.Load() {
		crash = fmt.Errorf("proxy %q disconnected without a goodbye, and may have crashed", c.name)
		s.crash.Store(&crash)
	}
	s.cfg.Checkers.Leave()
	c.checks.end(crash)
}

func (s *Server) add(c *client) (added bool) {
	s.mu.Lock()
	if added = len(s.clients) < maxStreams; added {
		s.clients[c] = struct{}{}
	}
	s.mu.Unlock()
	if added && c.checks != nil {
		s.cfg.Checkers.Add(1)
	}
	return added
}

func (s *Server) remove(c *client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.clients, c)
}

func (s *Server) connected() []*client {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.clients))
}

// HasClients reports whether a proxy is connected.
func (s *Server) HasClients() bool { return len(s.connected()) > 0 }
