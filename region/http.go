package region

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"path/filepath"

	"github.com/firebreak-dev/firebreak/internal/engine/live"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/action"
	"github.com/firebreak-dev/firebreak/internal/serve/httpd"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/compat"
	"github.com/firebreak-dev/firebreak/region/jsonapi"
)

// openLive opens the engine for live queries.
func (n *Node) openLive() (err error) {
	n.liveQueries, err = live.New(live.Config{
		DB: n.db, Path: filepath.Join(n.cfg.Data, "watches"),
		Progress: n.watchdog.Loop("live", loopTimeout).Mark, Logger: n.log, Metrics: n.cfg.Registry,
	})
	return err
}

// openHTTP opens the HTTP listener if an address is configured.
func (n *Node) openHTTP() (err error) {
	if n.cfg.HTTP == "" {
		return nil
	}
	v1 := compat.New(compat.Config{DB: n.db, Live: n.liveQueries, Node: (*httpNode)(n), Token: n.cfg.HTTPToken, Endpoint: n.cfg.HTTPEndpoint, Logger: n.log})
	own := jsonapi.New(jsonapi.Config{API: recordedAPI{n.servers.api, n.actions}, Watches: n.servers.api.Watches, Refused: n.massEnds.ListRefused, Token: n.cfg.HTTPToken, Logger: n.log})
	mux := http.NewServeMux()
	mux.Handle("/v1/", v1)
	mux.Handle("/api/v1/", own)
	mux.HandleFunc("/", n.serveHome)
	var secure *tls.Config
	if n.cfg.HTTPS {
		secure = n.cfg.Identity.Public()
	}
	n.servers.http, err = httpd.New(httpd.Config{Name: "HTTP", Listen: n.cfg.HTTP, TLS: secure, Handler: mux, Secured: n.cfg.HTTPToken != "", Logger: n.log, Metrics: n.cfg.Registry})
	return err
}

// recordedAPI is the API as HTTP serves it. Of an operator's actions, HTTP offers only the drain.
type recordedAPI struct {
	regionv1.RegionServiceServer
	actions *action.Journal
}

// SetWorker implements the service. Callers over HTTP have no certificate, and so no name.
func (a recordedAPI) SetWorker(ctx context.Context, req *regionv1.SetWorkerRequest) (*regionv1.SetWorkerResponse, error) {
	resp, err := a.RegionServiceServer.SetWorker(ctx, req)
	if err == nil {
		a.actions.Record(identity.ID{Role: identity.Client, Name: "http"}, req, resp)
	}
	return resp, err
}

// serveHome tells visitors with a browser where the API is described.
func (n *Node) serveHome(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	if r.URL.Path != "/" {
		w.WriteHeader(http.StatusNotFound)
	}
	_, _ = fmt.Fprintf(w, "<p>Node %s of region %s. <a href=\"/api/v1/openapi.json\">/api/v1/openapi.json</a> describes its API; "+
		"/v1 is the interface of Corrosion. Metrics are served at the address <code>admin</code> of its configuration.\n", n.cfg.Node, n.cfg.Region)
}

// httpNode implements compat.Node. Its other methods are those of engine.
type httpNode Node

// Health returns the current figures for /v1/health.
func (n *httpNode) Health(ctx context.Context) (compat.Health, error) {
	h := compat.Health{Members: len(n.mesh.Peers()), Failed: (*Node)(n).ready(), Gaps: n.changesetsBehind()}
	_, p99 := n.probes.percentiles(1)
	h.P99Lag = float64(max(p99, 0)) / 1000
	h.Queue = n.db.Backlog()
	return h, ctx.Err()
}
