package template

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

func TestAnExampleServesOnlyTheAppsThatAreNamed(t *testing.T) {
	for _, name := range []string{"nginx", "haproxy", "traefik", "envoy-clusters"} {
		text, _ := proxyconfig.Text(name)
		p := newRouteProxy(t, routeList, 0)
		p.set("billing", claiming("iad", "10.0.0.2"))
		render := func(apps ...string) (string, error) {
			cfg := p.job.cfg
			cfg.Apps = backend.Apps(apps)
			write(t, p.path("example"), text)
			out, err := newInputs(cfg, Stdout, nil).render(t.Context(), p.path("example"), p.job.newSnapshot())
			return string(out), err
		}
		if _, err := render("*"); err == nil || !strings.Contains(err.Error(), ErrAllApps.Error()) {
			t.Errorf("%s with all apps: got the error %v", name, err)
		}
		if out, err := render("web"); err != nil || !strings.Contains(out, "10.0.0.1") || strings.Contains(out, "billing") {
			t.Errorf("%s with the app web: got %v and:\n%s", name, err, out)
		}
	}
}
