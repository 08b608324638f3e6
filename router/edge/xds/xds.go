package xds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	endpointservice "github.com/envoyproxy/go-control-plane/envoy/service/endpoint/v3"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/settings"
	"github.com/firebreak-dev/firebreak/router/edge/poolstream"
	"github.com/firebreak-dev/firebreak/router/edge/progress"
)

// maxStreams bounds the streams of all clients, and their connections. Envoy opens a stream
// for each cluster unless it uses ADS.
const maxStreams = 4096

// Config configures a Server.
type Config struct {
	Listen  string                // host:port, or empty for none; the server has no TLS and authenticates nobody
	Apps    backend.Apps          // that a client gets if it asks for all clusters
	Partial bool                  // the first list of clusters does not wait until every region is covered
	Limits  Limits                // of each cluster, in each client
	Proxy   backend.Proxy         // with the Kind envoy, proxies get routes, which the Catalog must keep
	Catalog *catalog.Client       // run by the caller; required
	Logger  *slog.Logger          // nil discards
	Metrics prometheus.Registerer // nil leaves metrics unregistered

	PoolSocket        string   // path of a unix socket that the process's user and group may use; empty for none
	ListenersFile     string   // has Envoy's listeners; its group may use the socket beside it; empty for none
	CertificateCopies []string // the directories in which templates keep the certificates in use

	Gate *settings.Gate // closes the new routes that lack settings; nil for none

	Checkers *progress.Checkers // counts the clients; may be nil
	Pools    *poolstream.Server // is served on the same listeners; may be nil
}

// Limits are the circuit breakers of a cluster: a client fails the requests beyond them. Zero
// means 100,000. The clients' own default of 1,024 is too low for an edge.
type Limits struct {
	Connections uint32 // to its machines
	Requests    uint32 // open ones; also those that wait for a connection, and retries
}

const defaultLimit = 100_000

// Server is an xDS server. Safe for concurrent use.
type Server struct {
	// Set by Open, then constant.
	cfg         Config
	listeners   []net.Listener
	addr        string // of the one for TCP
	socket      string // path of the one for Envoy
	metrics     *metrics
	directories *directories // nil if it serves no routes
	rpc         *grpc.Server

	tries tryLog

	socketUsed atomic.Bool // Envoy has called its socket

	mu      sync.Mutex // guards clients
	clients map[*client]struct{}
}

// Open opens the listeners. Run serves and closes them; Close closes those that are not run.
func Open(cfg Config) (*Server, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	s := &Server{cfg: cfg, clients: map[*client]struct{}{}}
	if err := s.listen(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	s.metrics = newMetrics(cfg.Metrics)
	if cfg.Proxy.Kind == "envoy" {
		s.directories = readDirectories(cfg.Proxy, cfg.CertificateCopies, cfg.Gate)
	}
	s.tries.count = cfg.Catalog.Count
	s.registerServices()
	return s, nil
}

func (s *Server) registerServices() {
	s.rpc = grpc.NewServer(
		grpc.WaitForHandlers(true),
		rpc.BoundedRequests(),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second, PermitWithoutStream: true}),
	)
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(s.rpc, service{Server: s})
	endpointservice.RegisterEndpointDiscoveryServiceServer(s.rpc, service{Server: s})
	s.rpc.RegisterService(&logsService, &s.tries)
	if s.cfg.Pools != nil {
		s.cfg.Pools.Register(s.rpc)
	}
}

// Run serves until ctx ends. It returns nil then; the clients keep what they have.
func (s *Server) Run(ctx context.Context) error {
	g, running := errgroup.WithContext(ctx)
	if s.directories != nil {
		g.Go(func() error { return s.directories.run(running) })
	}
	for _, lis := range s.listeners {
		g.Go(func() error { return s.rpc.Serve(lis) })
	}
	<-running.Done()
	s.rpc.Stop()
	if err := g.Wait(); err != nil && ctx.Err() == nil {
		return fmt.Errorf("serve xDS: %w", err)
	}
	return nil
}

// Alarms returns what needs a person, sorted.
func (s *Server) Alarms() (out alarm.Findings) {
	for _, c := range s.connected() {
		if alarms := c.alarms.Load(); alarms != nil {
			out = append(out, *alarms...)
		}
	}
	slices.SortFunc(out, func(a, b alarm.Finding) int { return cmp.Compare(a.Text, b.Text) })
	return slices.CompactFunc(out, func(a, b alarm.Finding) bool { return a.Text == b.Text })
}

func (s *Server) connected() []*client {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.clients))
}

// service implements the gRPC services.
type service struct {
	discoveryv3.UnimplementedAggregatedDiscoveryServiceServer
	endpointservice.UnimplementedEndpointDiscoveryServiceServer
	*Server
}

var errDelta = status.Error(codes.Unimplemented, "Firebreak does not serve delta xDS: set api_type to GRPC")

func (s service) StreamAggregatedResources(stream discoveryv3.AggregatedDiscoveryService_StreamAggregatedResourcesServer) error {
	return s.serve(stream, "")
}

func (s service) StreamEndpoints(stream endpointservice.EndpointDiscoveryService_StreamEndpointsServer) error {
	return s.serve(stream, endpointType)
}

func (service) DeltaAggregatedResources(discoveryv3.AggregatedDiscoveryService_DeltaAggregatedResourcesServer) error {
	return errDelta
}

func (service) DeltaEndpoints(endpointservice.EndpointDiscoveryService_DeltaEndpointsServer) error {
	return errDelta
}

// serve serves one stream. standardType is the type of requests that name none.
func (s *Server) serve(stream stream, standardType string) error {
	c := &client{server: s, stream: stream, standardType: standardType, subscriptions: map[string]*subscription{}}
	c.trusted = s.isAtSocket(stream.Context())
	s.socketUsed.CompareAndSwap(false, c.trusted)
	s.mu.Lock()
	full := len(s.clients) >= maxStreams
	if !full {
		s.clients[c] = struct{}{}
	}
	s.mu.Unlock()
	if full {
		return status.Errorf(codes.ResourceExhausted, "more than %d xDS streams: use ADS, which needs only one stream per proxy", maxStreams)
	}
	s.metrics.streams.Inc()
	defer c.done.Set(progress.All, nil) // after Checkers.Add, so that a client that crashes approves nothing
	defer func() {
		s.metrics.streams.Dec()
		if c.checks {
			s.cfg.Checkers.Add(-1)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.clients, c)
	}()
	return c.run(stream.Context())
}
