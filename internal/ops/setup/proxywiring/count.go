package proxywiring

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/system/unitenv"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// proposeCount gives proxy.count its default, unless it has a value.
func (p *Plan) proposeCount() {
	const address = "127.0.0.1:7704"
	proxy := &p.Edge.Proxy
	switch {
	case proxy.Count != "" || proxy.Kind == "envoy": // Envoy reports by xDS
	case proxy.Kind == "haproxy":
		proxy.Count = p.layout.SystemPath("/run/haproxy-firebreak.sock")
	case proxy.Kind != "traefik" && p.enforcesSELinux():
		p.leaveCountingOff(fmt.Errorf("SELinux may hide the edge's process from %s: if your policy shows it, set proxy.count = %q", proxy.Kind, address))
	default:
		proxy.Count = address
		p.proposesCount = true
	}
}

// leaveCountingOff takes the default of proxy.count back, so that the next run tries again.
func (p *Plan) leaveCountingOff(obstacle error) {
	p.Edge.Proxy.Count = ""
	p.Warnings = append(p.Warnings, fmt.Sprintf("requests are not counted here, so 'firebreak deploy' cannot judge a release by them: %v. "+
		"To do without counts, set proxy.count = %q in %s", obstacle, config.CountOff, p.layout.ConfigFile(config.RoleEdge)))
}

// checkTraefikCounts returns an error unless the user's static configuration has what counting needs.
func checkTraefikCounts(path string, static map[string]any, address string) error {
	hasMetrics := lookUp(static, "metrics.prometheus") != nil && lookUp(static, "metrics.prometheus.addServicesLabels") != false
	if hasMetrics && lookUp(static, "entryPoints.firebreak-count.address") == address {
		return nil
	}
	return fmt.Errorf("add 'metrics: {prometheus: {manualRouting: true, addServicesLabels: true, addRoutersLabels: true}}' and "+
		"the entry point 'firebreak-count: {address: %q}' to %s, and run this command again", address, path)
}

// caddyLogs is what the JSON of a Caddyfile says about logs.
type caddyLogs struct {
	Logging struct {
		Logs map[string]struct{ Include, Exclude []string }
	}
	Apps struct {
		HTTP struct {
			Servers map[string]struct {
				Logs struct {
					Hosts map[string][]string `json:"logger_names"`
				}
			}
		}
	}
}

// checkCaddyCounts returns an error if the edge's log would change one of the user's.
func (p *Plan) checkCaddyCounts(ctx context.Context, main string) error {
	env, _ := unitenv.Read(ctx, p.kind.unit) // without it, a Caddyfile that needs it fails below
	text, err := runWith(ctx, env, p.program, "adapt", "--config", main)
	if err == nil {
		err = findSharedLog(text)
	}
	if err != nil {
		return fmt.Errorf("%s: %w, and run this command again", main, err)
	}
	return nil
}

// findSharedLog returns an error if a Caddy has a log that may get the requests of routes.
func findSharedLog(text string) error {
	const own = "firebreak" // the edge's log
	const namespace = "http.log.access." + own + "."
	var c caddyLogs
	if err := json.Unmarshal([]byte(text), &c); err != nil {
		return fmt.Errorf("'caddy adapt' prints no JSON (%w): fix that", err)
	}
	covers := func(name string) bool { return strings.HasPrefix(namespace, name+".") }
	for name, log := range c.Logging.Logs {
		switch {
		case name == own:
		case name == "default" && len(log.Include) > 0: // Caddy adds an exclusion, and may refuse the two together
			return errors.New("the default log has an include: give that log a name")
		case name == "default", slices.ContainsFunc(log.Exclude, covers):
		case len(log.Include) == 0 || slices.ContainsFunc(log.Include, covers):
			return fmt.Errorf("the log %s would get a line for each request: give it 'exclude http.log.access.%s'", name, own)
		}
	}
	for _, server := range c.Apps.HTTP.Servers {
		for host, logs := range server.Logs.Hosts {
			isUsers := slices.ContainsFunc(logs, func(name string) bool { return name != own })
			hasSite := strings.Count(text, `"`+host+`"`) > 1
			if isUsers && (strings.Contains(host, "*") || !hasSite) {
				return fmt.Errorf("the log of %s may have the requests of routes, which counting would change: "+
					"give that log only your own sites' names in 'hostnames'", host)
			}
		}
	}
	return nil
}
