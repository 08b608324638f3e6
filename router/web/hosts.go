package web

import (
	"net/http"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/serve/httpapi"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func (h *handler) hosts(w http.ResponseWriter, r *http.Request) {
	p, err := h.Snapshot(r.Context(), 0)
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	region := r.URL.Query().Get("region")
	if region != "" && !slices.ContainsFunc(p.Fleet.Regions, func(known overview.Region) bool { return known.Name == region }) {
		httpapi.Fail(w, status.Errorf(codes.NotFound, "the fleet has no region %.64q: 'firebreak region list' shows the regions", region))
		return
	}
	httpapi.Answer(w, p.Fleet.Hosts(region, r.URL.Query().Get("expired") == "true"), nil)
}
