// Package visitor sends requests into a fleet, as its users do, through reverse proxies at the
// edge of the fleet. A request's host is the name of an app, or has a route. The proxy chooses a machine
// from the catalog that it embeds, and tries another one if that does not answer or has stopped.
//
// A [Tally] counts mistakes: answers of another machine than the chosen one, and machines that
// were still chosen long after they had stopped. A [Program] is a proxy together with its
// catalog, which can hang, crash and be restarted.
package visitor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/load/fakeworker"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// Catalog is the part of a catalog.Client that an edge needs.
type Catalog interface {
	Watch(app string)
	Lookup(app string) (catalog.View, bool)
}

// Config of an Edge.
type Config struct {
	Region  fleet.Region // where it is
	Catalog Catalog      // whose home is Region; run by the caller
	Tally   *Tally
	Pulse   *Pulse // of this process, in which the hosts run too
	Seed    uint64 // of its choices

	Routes func() *catalog.Routes // returns those of Catalog; nil for none

	// Count is catalog.Client.Count; nil counts nothing.
	Count func(app string, at netip.AddrPort, requests, errors uint64)
}

// Edge is one proxy. Safe for concurrent use.
type Edge struct {
	// Set by Listen, then constant.
	cfg       Config
	listener  net.Listener
	proxy     *httputil.ReverseProxy
	transport *http.Transport

	mu  sync.Mutex
	rnd *rand.Rand
}

// Bounds of one try.
const (
	connectWithin = time.Second
	answerWithin  = 2 * time.Second
	idleFor       = 30 * time.Second
	maxIdle       = 256 // connections kept for the next request
)

// Listen opens the proxy's listener on a loopback port. Run serves on it and
// closes it; Close closes one that is not run.
func Listen(ctx context.Context, cfg Config) (*Edge, error) {
	var lc net.ListenConfig
	lis, err := lc.Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("open the listener of the edge in %s: %w", cfg.Region, err)
	}
	e := &Edge{
		cfg: cfg, listener: lis, rnd: rand.New(rand.NewPCG(cfg.Seed, 0x65646765)),
		transport: &http.Transport{
			DialContext:           (&net.Dialer{Timeout: connectWithin}).DialContext,
			ResponseHeaderTimeout: answerWithin, IdleConnTimeout: idleFor, MaxIdleConns: maxIdle,
		},
	}
	e.proxy = &httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.Out.Host = r.In.Host },
		Transport:    e,
		ErrorHandler: refuse,
		ErrorLog:     log.New(io.Discard, "", 0), // a client that hangs up
	}
	return e, nil
}

// Region is where the edge is.
func (e *Edge) Region() fleet.Region { return e.cfg.Region }

// Addr is where the edge answers.
func (e *Edge) Addr() string { return e.listener.Addr().String() }

// Close closes the listener.
func (e *Edge) Close() error {
	if err := e.listener.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		return fmt.Errorf("close the edge in %s: %w", e.cfg.Region, err)
	}
	return nil
}

// Run serves until ctx ends.
func (e *Edge) Run(ctx context.Context) error { return e.serve(ctx, e.proxy) }

func (e *Edge) serve(ctx context.Context, h http.Handler) error {
	defer e.transport.CloseIdleConnections()
	srv := &http.Server{Handler: h, ReadHeaderTimeout: answerWithin, IdleTimeout: 2 * idleFor}
	if err := fakeworker.Serve(ctx, srv, e.listener); err != nil {
		return fmt.Errorf("edge in %s: %w", e.cfg.Region, err)
	}
	return nil
}

var (
	errNoMachine = errors.New("no known machine for this app")
	errNoRoute   = errors.New("no route matches this URL: 'firebreak route list' shows the routes")
)

// refuse answers a request that no machine has answered.
func refuse(w http.ResponseWriter, _ *http.Request, err error) {
	status := http.StatusBadGateway
	switch {
	case errors.Is(err, errNoMachine):
		status = http.StatusServiceUnavailable
	case errors.Is(err, errNoRoute):
		status = http.StatusNotFound
	}
	http.Error(w, err.Error(), status)
}
