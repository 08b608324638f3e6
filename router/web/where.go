package web

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/serve/httpapi"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

var whereParameters = map[string]string{
	"home": "The region of a proxy. The answer then has only the keys 'app', 'pool', 'coverage' and 'complete'. " +
		"'pool' is the message firebreak.pool.v1.Pool, for the service http unless 'service' names another.",
	"failover":         "With 'home': the only other regions that the proxy uses, in order, separated by commas. Empty means none, and absent means all.",
	"one_host":         "With 'home': true if the proxy and the whole fleet run on one host, so that loopback addresses count.",
	"private_networks": "With 'home': public CIDR ranges to which the proxy may send plain HTTP in other regions, separated by commas.",
}

// poolAnswer is the answer of where for a proxy with a home.
type poolAnswer struct {
	App  string          `json:"app"`
	Pool json.RawMessage `json:"pool"`
	covered
}

// where returns the pool of a proxy with a home, or else the machines that can take requests.
func (h *handler) where(ctx context.Context, r *http.Request) (any, error) {
	q := r.URL.Query()
	if !q.Has("home") && !q.Has("failover") && !q.Has("one_host") && !q.Has("private_networks") {
		return h.explain(ctx, r, true)
	}
	req, err := lookupOf(r)
	if err != nil {
		return nil, err
	}
	resp, err := h.Lookup(ctx, req)
	if err != nil {
		return nil, err
	}
	pool, err := httpapi.JSON(resp.GetPool())
	return poolAnswer{req.GetApp(), pool, covered{coverage.FromProtos(resp.GetCoverage()), resp.GetComplete()}}, err
}

func lookupOf(r *http.Request) (req *routerv1.LookupRequest, err error) {
	q := r.URL.Query()
	if q.Get("home") == "" {
		return nil, status.Error(codes.InvalidArgument, "want the proxy's region in the parameter 'home'")
	}
	req = &routerv1.LookupRequest{Home: q.Get("home"), Service: q.Get("service")}
	req.App, req.Tag = endpoint.SplitTag(r.PathValue("app"))
	list := func(key string) []string {
		return strings.FieldsFunc(strings.Join(q[key], ","), func(r rune) bool { return r == ',' })
	}
	if q.Has("failover") {
		req.Failover = &routerv1.Regions{Regions: list("failover")}
	}
	req.PrivateNetworks = list("private_networks")
	req.OneHost, err = httpapi.Flag(r, "one_host")
	return req, err
}
