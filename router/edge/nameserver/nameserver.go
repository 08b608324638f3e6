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
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/router/catalog"
)

// Config configures a Server.
type Config struct {
	Listen  netip.AddrPort        // for UDP and TCP; one address, so that answers come from it; port 0 picks a free one
	Domain  string                // such as firebreak.internal; required
	TTL     uint32                // of every record, in seconds
	Rate    int                   // questions a second of one address; required
	Catalog *catalog.Client       // run by the caller; required
	Logger  *slog.Logger          // nil discards
	Metrics prometheus.Registerer // nil leaves metrics unregistered
}

// Server is a name server. Safe for concurrent use.
type Server struct {
	// Set by Open, then constant.
	zone    *zone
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
	z, err := newZone(cfg.Domain, cfg.TTL, cfg.Catalog)
	if err != nil {
		return nil, err
	}
	s := &Server{zone: z, limits: newLimits(cfg.Rate), log: cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))}
	const portTries = 10 // a free port of TCP may be taken for UDP
	for range portTries {
		if err = s.listen(cfg.Listen); err == nil || cfg.Listen.Port() != 0 {
			break
		}
	}
	if err != nil {
		return nil, fmt.Errorf("listen for DNS: %w", err)
	}
	s.metrics = newMetrics(cfg.Metrics)
	return s, nil
}

func (s *Server) listen(at netip.AddrPort) (err error) {
	if s.tcp, err = net.ListenTCP("tcp", net.TCPAddrFromAddrPort(at)); err != nil {
		return err
	}
	if s.udp, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(s.tcp.Addr().(*net.TCPAddr).AddrPort())); err != nil {
		return errors.Join(err, s.tcp.Close())
	}
	_ = s.udp.SetReadBuffer(readBuffer) // the kernel may allow less
	return nil
}

// Addr returns host:port of both sockets.
func (s *Server) Addr() string { return s.tcp.Addr().String() }

// Close closes the sockets.
func (s *Server) Close() error { return errors.Join(s.udp.Close(), s.tcp.Close()) }

// Run answers until ctx ends. It returns nil then.
func (s *Server) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.serveUDP(ctx) })
	g.Go(func() error { return s.serveTCP(ctx) })
	<-ctx.Done()
	_ = s.Close() // ends both loops
	return g.Wait()
}
