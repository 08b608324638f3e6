package web

import (
	"context"
	"net/http"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func (h *handler) listRoutes(ctx context.Context, r *http.Request) (any, error) {
	q := r.URL.Query()
	tables, err := h.Routes(ctx, q.Get("edge"), &routerv1.RouteQuery{Host: strings.ToLower(q.Get("host")), App: q.Get("app")})
	return tables.List(), err
}

func (h *handler) matchRoute(ctx context.Context, r *http.Request) (any, error) {
	q := r.URL.Query()
	u, err := routeview.ParseURL(q.Get("url"))
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	tables, err := h.Routes(ctx, q.Get("edge"), &routerv1.RouteQuery{Host: u.Host, Path: printable.Clip(u.Path, 2*route.MaxPath)})
	return tables.Match(u), err
}
