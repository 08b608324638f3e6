package nameserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/zeebo/xxh3"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// Config configures a Server.
type Config struct {
	Listen  netip.AddrPort        // for UDP and TCP; one address, so that answers come from it; port 0 picks a free one
	Name    string                // of the edge; edges with different names send different samples of a large app
	Domain  string                // such as firebreak.internal; required
	TTL     uint32                // in seconds; of every record, except a Resolver's own address
	Rate    int                   // questions a second of one address; required
	Catalog *catalog.Client       // run by the caller; required
	Logger  *slog.Logger          // nil discards
	Metrics prometheus.Registerer // nil leaves metrics unregistered

	Resolver *Resolver // nil for an authoritative server; otherwise Domain is ignored
}

// names are what a Server answers for: a zone or a resolver.
type names interface {
	waits(*exchange) bool // is called first; if it returns false, answer gets a context that has ended
	answer(context.Context, *exchange)
}

// Server is a name server. Safe for concurrent use.
type Server struct {
	// Set by Open, then constant.
	zone    *zone
	names   names // the zone, or a resolver in front of it
	udp     *net.UDPConn
	tcp     *net.TCPListener
	limits  *limits
	log     *slog.Logger
	metrics *metrics
}

// Open opens the sockets. Run serves and closes them; Close closes those that are not run.
func Open(cfg Config) (*Server, error) {
	if cfg.Rate < 1 {
		return nil, errors.New("the DNS rate limit must be above zero")
	}
	var sockets net.ListenConfig
	if cfg.Resolver != nil {
		cfg.Domain = route.PrivateDomain
		sockets.Control = freeBind // at a boot, the address may come after the edge
	}
	z, err := newZone(cfg.Domain, cfg.TTL, cfg.Catalog)
	if err != nil {
		return nil, err
	}
	z.seed = xxh3.HashString(cfg.Name)
	s := &Server{zone: z, names: z, limits: newLimits(cfg.Rate), log: cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))}
	const portTries = 10 // a free port of TCP may be taken for UDP
	for range portTries {
		if err = s.listen(sockets, cfg.Listen); err == nil || cfg.Listen.Port() != 0 {
			break
		}
	}
	if err != nil {
		return nil, fmt.Errorf("listen for DNS: %w", err)
	}
	if cfg.Resolver != nil {
		s.names = newResolver(*cfg.Resolver, z, netip.AddrPortFrom(cfg.Listen.Addr(), s.tcp.Addr().(*net.TCPAddr).AddrPort().Port()), s.log)
	}
	s.metrics = newMetrics(cfg.Metrics)
	return s, nil
}

func (s *Server) listen(sockets net.ListenConfig, at netip.AddrPort) error {
	tcp, err := sockets.Listen(context.Background(), "tcp", at.String())
	if err != nil {
		return err
	}
	udp, err := sockets.ListenPacket(context.Background(), "udp", tcp.Addr().String())
	if err != nil {
		return errors.Join(err, tcp.Close())
	}
	s.tcp = tcp.(*net.TCPListener)
	s.udp = udp.(*net.UDPConn)
	_ = s.udp.SetReadBuffer(readBuffer) // the kernel may allow less
	return nil
}

// Addr returns host:port of both sockets.
func (s *Server) Addr() string { return s.tcp.Addr().String() }

// Refresh makes all further answers about an app include the changes that the catalog shows now. Without
// it, those about a large app may lag a little.
func (s *Server) Refresh(app string) { s.zone.snapshots.refresh(app) }

// Close closes the sockets.
func (s *Server) Close() error { return errors.Join(s.udp.Close(), s.tcp.Close()) }

// Run answers until ctx ends. It returns nil then.
func (s *Server) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.serveUDP(ctx) })
	g.Go(func() error { return s.serveTCP(ctx) })
	g.Go(func() error { return s.zone.snapshots.run(ctx) })
	if r, ok := s.names.(*resolver); ok {
		g.Go(func() error { return r.called.run(ctx) })
		g.Go(func() error { return r.called.followHome(ctx) })
	}
	<-ctx.Done()
	_ = s.Close() // ends both loops
	return g.Wait()
}
