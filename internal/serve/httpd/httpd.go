// Package httpd is the HTTP server of a node: HTTP/1.1, and HTTP/2 with prior
// knowledge on the same port. Without TLS it listens on loopback only, unless it is Public. If the
// handler does not authenticate its callers, the server also refuses requests
// for host names other than localhost. It limits connections, requests,
// headers, body memory, and how long a client may take to send a request.
//
// When the server stops, it cancels the contexts of all requests and waits a
// second for their responses.
package httpd

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/serve/accesstable"
)

// Limits of the server and its connections.
const (
	headerTimeout = 5 * time.Second // from the first byte of a request
	idleTimeout   = 5 * time.Minute // longer than clients and proxies keep idle connections: if the server closed first, a client that is just sending could not know whether its request was processed
	maxHeader     = 16 << 10
	drainTimeout  = time.Second
	maxStreams    = 10_000 // per HTTP/2 connection: a client may have all its subscriptions on one
	maxConns      = 4096   // in total; each uses a file descriptor
	maxRequests   = 20_000 // at once, over all connections
	maxBodies     = 32 << 20
	pingAfter     = 30 * time.Second
	pingTimeout   = 15 * time.Second
)

// Config configures a Server.
type Config struct {
	Name    string       // in error messages, for example "admin"
	Listen  string       // host:port; on loopback unless TLS is set; port 0 picks a free port
	TLS     *tls.Config  // nil: no TLS
	Handler http.Handler // contexts of its requests end when the server stops
	Secured bool         // Handler checks a token or a certificate, so requests may use any host name
	Public  bool         // Handler is read-only and meant for anyone, so any address and host name will do without TLS
	Logger  *slog.Logger // nil discards

	Conns    int                   // limit of connections; zero means 4096; further ones are closed
	Requests int                   // limit of requests at once; zero means 20,000; further ones are answered with 503
	Bodies   int                   // limit for request bodies in memory, in bytes; zero means 32 MiB; beyond it, reading a large body fails with ErrBodies
	Metrics  prometheus.Registerer // nil leaves metrics unregistered

	Loopback  *accesstable.Loopback          // decides CheckUser, unless the server is Secured; may be nil
	ConnState func(net.Conn, http.ConnState) // as in http.Server; may be nil
}

// Server is an open listener.
type Server struct {
	cfg Config
	lis net.Listener
	srv *http.Server
}

// New opens the listener. Call Run to serve it, or Close if it never runs.
func New(cfg Config) (*Server, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.TLS == nil && !cfg.Public {
		if err := CheckLoopback(cfg.Listen); err != nil {
			return nil, fmt.Errorf("%s listener: %w", cfg.Name, err)
		}
	}
	lis, err := net.Listen("tcp", cfg.Listen)
	if err != nil {
		return nil, fmt.Errorf("%s listener: %w", cfg.Name, err)
	}
	return newServer(cfg, lis), nil
}

// newServer returns a server for lis.
func newServer(cfg Config, lis net.Listener) *Server {
	refused := newRefused(cfg.Metrics)
	lis = &limitedListener{Listener: lis, secure: cfg.TLS != nil, limit: int64(cmp.Or(cfg.Conns, maxConns)), refused: refused.WithLabelValues("connection")}
	large := &bodies{limit: int64(cmp.Or(cfg.Bodies, maxBodies)), refused: refused.WithLabelValues("body")}
	handler := cfg.Handler
	if !cfg.Secured && !cfg.Public {
		handler = localHostOnly(handler)
	}
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	if cfg.TLS != nil {
		t := cfg.TLS.Clone()
		t.NextProtos = []string{"h2", "http/1.1"}
		lis = tls.NewListener(lis, t)
		protocols.SetHTTP2(true)
	} else {
		protocols.SetUnencryptedHTTP2(true)
	}
	return &Server{cfg: cfg, lis: lis, srv: &http.Server{
		Handler:           limitRequests(int64(cmp.Or(cfg.Requests, maxRequests)), refused.WithLabelValues("request"), large, handler),
		Protocols:         protocols,
		HTTP2:             &http.HTTP2Config{MaxConcurrentStreams: maxStreams, SendPingTimeout: pingAfter, PingTimeout: pingTimeout},
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		ConnState:         cfg.ConnState,
		ConnContext:       cfg.connContext,
		MaxHeaderBytes:    maxHeader,
		ErrorLog:          slog.NewLogLogger(cfg.Logger.Handler(), slog.LevelDebug),
	}}
}

// CheckLoopback returns an error if other hosts could reach the address.
func CheckLoopback(listen string) error {
	host, _, err := net.SplitHostPort(listen)
	if err != nil {
		return err
	}
	if ip := net.ParseIP(host); host == "localhost" || ip != nil && ip.IsLoopback() {
		return nil
	}
	return fmt.Errorf("%s is not a loopback address, and without TLS it would be open to the network: use 127.0.0.1 or [::1]", listen)
}

// Addr returns the address of the listener.
func (s *Server) Addr() string { return s.lis.Addr().String() }

// Run serves until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	s.srv.BaseContext = func(net.Listener) context.Context { return ctx }
	ended := make(chan error, 1)
	go func() { ended <- s.srv.Serve(s.lis) }()
	select {
	case err := <-ended:
		return fmt.Errorf("%s listener: %w", s.cfg.Name, err)
	case <-ctx.Done():
	}
	drain, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
	defer cancel()
	if s.srv.Shutdown(drain) != nil {
		_ = s.srv.Close() // a long response must not delay the stop
	}
	if err := <-ended; !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("%s listener: %w", s.cfg.Name, err)
	}
	return nil
}

// Close closes the listener of a Server that never ran.
func (s *Server) Close() error { return s.lis.Close() }
