//go:build integration

package proxies

import (
	"fmt"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// The examples that are no templates name the apps web and api themselves.
func TestNoExampleServesAnAppThatItDoesNotName(t *testing.T) {
	w := newWorld(t, devfleet.Spec{Regions: []fleet.Region{"iad"}, Workers: 1, Globals: 1, Routers: 1})
	w.change(0, start("web-1", "web"), start("billing-1", "billing"), start("webshop-1", "webshop"))
	for name, c := range map[string]struct {
		apps  []string
		kinds []realproxy.Kind
	}{
		"templates": {[]string{"web"}, []realproxy.Kind{realproxy.Nginx, realproxy.HAProxy, realproxy.Traefik, realproxy.EnvoyFile}},
		"files":     {[]string{"*"}, []realproxy.Kind{realproxy.Caddy, realproxy.Envoy, realproxy.HAProxyDNS}},
	} {
		proxies := map[realproxy.Kind]string{}
		for _, kind := range c.kinds {
			programOf(t, kind)
			proxies[kind] = ""
		}
		w.startHost(realproxy.Config{Name: name, Proxies: proxies, OnlyNamedApps: true, Change: func(e *config.Edge) { e.Apps = c.apps }})
		for _, kind := range c.kinds {
			w.eventually(func() string {
				if _, err := judge.Get(t.Context(), w.host.Addr(kind), "web"); err != nil {
					return fmt.Sprint(kind, ": ", err)
				}
				return ""
			})
			for _, app := range []fleet.App{"billing", "webshop"} {
				if m, err := judge.Get(t.Context(), w.host.Addr(kind), app); err == nil {
					t.Errorf("%s: a request for %s has reached %v", kind, app, m)
				}
			}
		}
	}
}
