package join

import (
	"context"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// compareWithOtherEdges says what a public edge needs because the fleet has others. Call it before the
// proxy opens a port. It knows only the edges whose routers answer.
func (cfg Config) compareWithOtherEdges(ctx context.Context, edge *config.Edge) {
	if !backend.Proxy(edge.Proxy).IsPublic() {
		return
	}
	replies, _ := askAll(ctx, edge.TLS.Files(), knownTo(edge).routers, routerStatus)
	var public, withSettings []string
	for _, reply := range replies {
		for _, r := range reply.GetEdgeReports() {
			settings := r.GetFacts().GetRouteSettings() // only public edges have them
			if settings == nil || r.GetName() == edge.Node {
				continue
			}
			public = append(public, r.GetName())
			if len(settings.GetFiles()) > 0 {
				withSettings = append(withSettings, r.GetName())
			}
		}
	}
	if len(withSettings) > 0 {
		cfg.Note("routes have settings files at " + alarm.Abbreviate(withSettings) + ". A route that is new to this edge answers 503 until " +
			edge.Proxy.Settings + " has its files too")
	}
	if advice := certificateAdvice(edge.Proxy); advice != "" && len(public) > 0 {
		cfg.Note("this is not the only public edge. If several share a DNS name, " + advice)
	}
}

// certificateAdvice says how a proxy gets certificates behind a shared DNS name. It returns "" if it needs
// none, or gets them by itself.
func certificateAdvice(proxy config.Proxy) string {
	copyThem := "get its certificate by a DNS challenge (with certbot or lego), and copy it to " + proxy.Certificates + " on every edge at each renewal"
	switch {
	case proxy.HTTPS == "" || proxy.Kind == "caddy" && proxy.ACME != "" && proxy.HTTP != "":
		return ""
	case proxy.ACME != "":
		return "the CA's challenges may reach another edge, and fail: join with --acme off, " + copyThem
	}
	return copyThem
}
