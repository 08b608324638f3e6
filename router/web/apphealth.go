package web

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/applist"
)

// appHealthParameters describes the query parameters in the OpenAPI document.
var appHealthParameters = map[string]string{
	"name":   "only apps whose name contains this text",
	"status": "only apps with this status",
	"limit":  "return at most so many apps: 100 by default, at most 1,000",
	"offset": "skip so many apps; the order changes with their health",
}

func (h *handler) appHealth(ctx context.Context, r *http.Request) (_ any, err error) {
	values := r.URL.Query()
	q := applist.Query{Name: values.Get("name"), Status: applist.Status(values.Get("status"))}
	if q.Status != "" && !slices.Contains(applist.Statuses(), q.Status) {
		return nil, status.Errorf(codes.InvalidArgument, "status %q: want one of %v", q.Status, applist.Statuses())
	}
	q.Offset, err = strconv.Atoi(cmp.Or(values.Get("offset"), "0"))
	if err != nil || q.Offset < 0 {
		return nil, status.Errorf(codes.InvalidArgument, "offset %q: want 0 or more", values.Get("offset"))
	}
	q.Limit, err = appLimit(r)
	if err != nil {
		return nil, err
	}
	return h.AppHealth(ctx).Page(q), nil
}

// appLimit reads the parameter limit of a list of apps.
func appLimit(r *http.Request) (int, error) {
	text := cmp.Or(r.URL.Query().Get("limit"), "100")
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > maxApps {
		return 0, status.Errorf(codes.InvalidArgument, "limit %q: want 1 to %d", text, maxApps)
	}
	return n, nil
}
