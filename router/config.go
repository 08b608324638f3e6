package router

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// Config configures a router.
type Config struct {
	Fleet         string           // name of the fleet
	Node          fleet.Worker     // name of this router, as in its certificate
	Locality      string           // regions of this locality are listed first; may be empty
	Data          string           // directory of the last-good files; created if missing
	Identity      *identity.Source // required
	GRPC          string           // host:port to listen on; port 0 takes any
	GRPCAdvertise string           // host:port that clients dial; empty means GRPC
	Admin         string           // host:port of the admin listener; empty means none
	HTTP          string           // host:port of the HTTP API and the page; empty means none. Without HTTPS it should be a loopback address
	HTTPS         bool             // serve HTTP with TLS, using this router's certificate
	HTTPToken     string           // bearer token that HTTP clients must send; empty means none is needed
	Postgres      postgres.Port    // for PostgreSQL's clients
	Globals       []string         // host:port of the global nodes' gRPC; the router follows one of them at a time
	Routers       []string         // host:port of the other routers' gRPC, whose status is shown too
	Network       network.Network  // nil means the host's network
	Control       string           // control file; empty means none
	NoCanary      bool             // send each change to all proxies at once
	Version       string
	Logger        *slog.Logger                 // nil discards
	Registry      *prometheus.Registry         // nil means one of its own
	Report        func() []adminport.DebugFile // configuration and log, for fault reports; nil means none

	// LearnedGlobals may change while the router runs. It replaces Globals, unless it is nil.
	LearnedGlobals network.Addresses

	// Finder answers processes that look for the global nodes; nil for none.
	Finder issuerv1.FinderServiceServer
}

func (c Config) validate() error {
	var errs []error
	need := func(ok bool, what string) {
		if !ok {
			errs = append(errs, errors.New(what))
		}
	}
	errs = append(errs, fleet.CheckFleet(c.Fleet), c.Node.Check())
	if c.Locality != "" {
		errs = append(errs, fleet.CheckLocality(c.Locality))
	}
	need(c.Data != "", "data directory is not set")
	need(c.Identity != nil, "identity is missing")
	need(c.GRPC != "", "gRPC address is not set")
	if c.Identity != nil {
		if id := c.Identity.ID(); id.Role != identity.Router || id.Fleet != c.Fleet || id.Name != string(c.Node) {
			errs = append(errs, fmt.Errorf("certificate belongs to %v, want router %q of fleet %q", id, c.Node, c.Fleet))
		}
	}
	return errors.Join(errs...)
}

func (c Config) withDefaults() Config {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	c.Registry = cmp.Or(c.Registry, prometheus.NewRegistry())
	c.Network = network.OrHost(c.Network)
	return c
}

// globals returns the addresses of the global nodes as they are now.
func (c Config) globals() []string { return c.LearnedGlobals.Or(c.Globals).Current() }

// Addresses are the addresses that a router listens on.
type Addresses struct {
	GRPC     string
	Admin    string // empty if there is none
	HTTP     string // empty if there is none
	Postgres string // empty if there is none
}
