package region

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"regexp"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/accesstable"
	"github.com/firebreak-dev/firebreak/internal/serve/actionlog"
	"github.com/firebreak-dev/firebreak/internal/serve/httpapi"
	"github.com/firebreak-dev/firebreak/internal/serve/httpd"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/api/barrier"
	"github.com/firebreak-dev/firebreak/region/internal/api/corrosionapi"
	"github.com/firebreak-dev/firebreak/region/internal/api/grpcapi"
	"github.com/firebreak-dev/firebreak/region/internal/api/jsonapi"
)

// openHTTP opens the HTTP listener if an address is configured.
func (n *Node) openHTTP(service *grpcapi.Server, actions *actionlog.Journal) (err error) {
	if n.cfg.HTTP == "" {
		return nil
	}
	v1 := corrosionapi.New(corrosionapi.Config{
		DB: n.db, Live: n.liveQueries, Node: httpNode{service.Barrier, n.health}, Dir: n.cfg.Data,
		Token: n.cfg.HTTPToken, Endpoint: n.cfg.HTTPEndpoint, Logger: n.log,
	})
	own := jsonapi.New(jsonapi.Config{
		API: recordedAPI{service, actions}, Watches: service.Watches, Refused: n.bulkRemovals.ListRefused,
		Token: n.cfg.HTTPToken, Logger: n.log,
	})
	mux := http.NewServeMux()
	mux.Handle("/v1/", v1)
	mux.Handle("/api/v1/", own)
	mux.HandleFunc("/", n.serveHome)
	var secure *tls.Config
	if n.cfg.HTTPS {
		secure = n.cfg.Identity.Public()
	}
	n.servers.http, err = httpd.New(httpd.Config{
		Name: "HTTP", Listen: n.cfg.HTTP, TLS: secure, Handler: withHTTPClient(httpapi.WithCheck(checkUser, mux)), Secured: n.cfg.HTTPToken != "",
		Loopback: &accesstable.Loopback{File: cmp.Or(n.cfg.Socket, n.cfg.Data), Table: "http"},
		Logger:   n.log, Metrics: n.cfg.Registry,
	})
	return err
}

// forEveryUser matches the paths that change nothing, and show none of the users' tables.
var forEveryUser = regexp.MustCompile(`^/(|v1/health|api/v1/(openapi\.json|status|wait|machines|(machines|where)/[^/]+))$`)

// checkUser lets any local user find machines. All else needs the rights of the socket.
func checkUser(r *http.Request) error {
	watchesApp := r.URL.Path == "/api/v1/watch" && r.URL.Query().Get("app") != "" // so it has no sql and no table
	if watchesApp || forEveryUser.MatchString(r.URL.Path) {
		return nil
	}
	return httpd.CheckUser(r)
}

// recordedAPI is the API as HTTP serves it. Of an operator's actions, HTTP offers only the drain.
type recordedAPI struct {
	regionv1.RegionServiceServer
	actions *actionlog.Journal
}

// SetWorker implements the service. Callers over HTTP have no certificate, and so no name.
func (a recordedAPI) SetWorker(
	ctx context.Context, req *regionv1.SetWorkerRequest,
) (*regionv1.SetWorkerResponse, error) {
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
	_, _ = fmt.Fprintf(w, "<p>Node %s of region %s. "+
		"<a href=\"/api/v1/openapi.json\">/api/v1/openapi.json</a> describes its API; "+
		"/v1 is the Corrosion-compatible API. "+
		"Metrics are served at the <code>admin</code> address in its configuration.\n", n.cfg.Node, n.cfg.Region)
}

// httpNode implements corrosionapi.Node.
type httpNode struct {
	*barrier.Barrier
	health func() corrosionapi.Health
}

// Health implements corrosionapi.Node.
func (h httpNode) Health(ctx context.Context) (corrosionapi.Health, error) {
	return h.health(), ctx.Err()
}

// health returns the current figures for /v1/health.
func (n *Node) health() corrosionapi.Health {
	_, p99 := n.probes.Percentiles(1)
	return corrosionapi.Health{
		Members: len(n.mesh.Peers()), Failed: n.ready(), Gaps: n.runner.Stats().MostBehind(),
		P99Lag: float64(max(p99, 0)) / 1000, Queue: n.db.Backlog(),
	}
}
