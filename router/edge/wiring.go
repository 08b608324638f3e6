package edge

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

// joinDropIn exists on a host where 'firebreak join --proxy' has set up the edge.
const joinDropIn = "/etc/systemd/system/firebreak-edge.service.d/firebreak-proxy.conf"

// wiring describes a set-up of 'firebreak join --proxy' in which the routes depend on a line in the user's own
// configuration. HAProxy and Envoy find the routes through their units. Traefik may have its settings in a
// file, in flags or in variables, so no file proves that they lack the routes.
type wiring struct {
	proxy  string
	main   string // the proxy's own configuration
	output string // the edge's file
	reload string // the end of the template's reload command
}

var wirings = []wiring{
	{"caddy", "/etc/caddy/Caddyfile", "/etc/caddy/firebreak.caddy", "systemctl reload caddy"},
	{"nginx", "/etc/nginx/nginx.conf", "/etc/nginx/conf.d/zz-firebreak.conf", "/run/nginx.pid"},
	{"nginx", "/etc/nginx/nginx.conf", "/etc/nginx/sites-enabled/zz-firebreak.conf", "/run/nginx.pid"},
}

// findLostRoutes returns an alarm if the proxy's own configuration no longer loads the routes, or nil. In doubt
// it returns nil: a user who has changed the set-up may pass the routes to the proxy in another way.
func (e *Edge) findLostRoutes(ctx context.Context) *alarm.Finding {
	for _, w := range wirings {
		for _, t := range e.cfg.Templates {
			root, isOutput := strings.CutSuffix(t.To, w.output) // the root is empty, except in tests
			if w.proxy != e.cfg.Proxy.Kind || !isOutput || !strings.HasSuffix(t.Reload, w.reload) || !w.isBroken(ctx, root) {
				continue
			}
			pattern := strings.Replace(w.output, "firebreak.", "firebreak*.", 1) // so the proxy also starts without the file
			args := alarm.Args{"config": w.main, "file": w.output, "line": "include " + pattern + ";"}
			if w.proxy == "caddy" { // join adds no such line for nginx
				args["proxy"] = w.proxy
				args["line"] = "import " + pattern
			}
			return new(alarm.NewFinding(alarm.RoutesNotLoaded, args))
		}
	}
	return nil
}

func (w wiring) isBroken(ctx context.Context, root string) bool {
	if _, err := os.Stat(root + joinDropIn); err != nil {
		return false
	}
	included, err := proxyconfig.Includes(w.proxy, root+w.main, root+w.output)
	return err == nil && !included && w.unitReadsMain(ctx)
}

// unitReadsMain reports whether systemd still starts the proxy with its usual configuration file.
func (w wiring) unitReadsMain(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	show := exec.CommandContext(ctx, "systemctl", "show", "--property=ExecStart", "--value", w.proxy)
	show.WaitDelay = time.Second
	out, err := show.Output()
	command := string(out)
	switch {
	case err != nil || strings.Contains(command, " --resume"): // Caddy then starts with what its API has saved
		return false
	case w.proxy == "nginx" && !strings.Contains(command, " -c"):
		return strings.Contains(command, "/usr/sbin/nginx ") // another build may have another default
	}
	return strings.Contains(command, w.main+" ")
}
