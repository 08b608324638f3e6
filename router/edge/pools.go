package edge

import (
	"context"
	"errors"
	"io"

	"github.com/firebreak-dev/firebreak/router/edge/poolstream"
	"github.com/firebreak-dev/firebreak/router/edge/progress"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

// Pools configures the call WatchPools. An edge also serves it on the port of xDS.
type Pools struct {
	Socket string // path of a unix socket; empty for none
	Routes bool   // keep routes, even without a Proxy
}

// servesStreams reports whether a proxy can connect to the edge by gRPC.
func (c Config) servesStreams() bool { return c.XDS != "" || c.Pools.Socket != "" }

// servesRoutes reports whether the edge keeps all routes for a proxy.
func (c Config) servesRoutes() bool { return c.Proxy.Kind != "" || c.Pools.Routes }

func (e *Edge) openPools() (io.Closer, error) {
	var byTemplates int
	if template.ReachesProxy(e.cfg.Templates) {
		byTemplates = 1
	}
	e.checkers = progress.NewCheckers(e.catalog, byTemplates)
	e.pools = poolstream.New(poolstream.Config{
		Catalog: e.catalog, Routes: e.routes, Checkers: e.checkers, Logger: e.cfg.Logger, Metrics: e.cfg.Registry,
	})
	return nil, nil
}

// poolsLoaded returns nil if the clients of WatchPools have what the catalog shows.
func (e *Edge) poolsLoaded(ctx context.Context) error {
	if e.cfg.Pools != (Pools{}) && !e.pools.HasClients() {
		return errors.New("no proxy is connected for its [pools], and one may serve old machines")
	}
	return e.pools.Loaded(ctx)
}
