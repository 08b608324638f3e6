package proxywiring

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"
	"go.yaml.in/yaml/v3"

	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

var traefikTooOld = regexp.MustCompile(`(?m)^Version:\s+v?[12]\.`)

// traefikStatic returns the path of the static configuration that Traefik would read, or "".
func traefikStatic(l installation.Layout) string {
	for _, name := range []string{"traefik.toml", "traefik.yaml", "traefik.yml"} {
		if path := l.SystemPath("/etc/traefik", name); exists(path) {
			return path
		}
	}
	return ""
}

// prepareTraefik writes the static configuration and the unit, unless the user has them.
func (p *Plan) prepareTraefik(ctx context.Context) error {
	if version, _ := run(ctx, p.program, "version"); traefikTooOld.MatchString(version) {
		return fmt.Errorf("%s is too old: %s", p.program, p.kind.install)
	}
	proxy := p.Edge.Proxy
	wanted := proxyconfig.TraefikStatic(proxyconfig.Traefik{
		HTTP: proxy.HTTP, HTTPS: proxy.HTTPS, Health: proxy.Health, Private: proxy.Private, ACME: proxy.ACME, Lifetime: backend.Proxy(proxy).Lifetime(),
		Directory: filepath.Dir(p.template.To), Storage: "/var/lib/traefik/acme.json", Balancers: backend.Proxy(proxy).Balancers(),
		Count: backend.Proxy(proxy).CountAt(),
	})
	static := traefikStatic(p.layout)
	if _, err := run(ctx, "systemctl", "cat", p.kind.unit); err != nil || isOurs(p.layout.SystemPath(p.kind.unitFile())) {
		p.addUnit("notify", "", proxyconfig.TraefikEnvironment)
	} else if static == "" { // a new file would replace the unit's flags
		return fmt.Errorf("the unit traefik has no %s: move its static configuration there, with these settings:\n%s", p.kind.static, wanted)
	} else {
		p.account = p.unitUser(ctx)
	}
	if static == "" || isOurs(static) {
		p.files[p.kind.static] = wanted
	} else if err := p.adoptTraefik(static, wanted); err != nil {
		return err
	}
	p.template.Check = fmt.Sprintf("sh %s %s {} %s", p.layout.SystemPath(shareDir, "traefik-check.sh"), p.program, p.template.To)
	return nil
}

// adoptTraefik checks that the user's static configuration has what the routes name.
func (p *Plan) adoptTraefik(path, wanted string) error {
	decode := yaml.Unmarshal
	if filepath.Ext(path) == ".toml" {
		decode = toml.Unmarshal
	}
	var static map[string]any
	if err := decode([]byte(read(path)), &static); err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	const directory = "providers.file.directory"
	const private = "entryPoints.firebreak-private.address"
	proxy := p.Edge.Proxy
	trusts := len(proxy.TrustedBalancers) > 0
	var missing []string
	for key, needed := range map[string]bool{
		directory:                         true,
		"entryPoints.web":                 proxy.HTTP != "",
		"entryPoints.websecure":           proxy.HTTPS != "",
		"certificatesResolvers.firebreak": proxy.ACME != "",

		"entryPoints.web.forwardedHeaders.trustedIPs":       trusts && proxy.HTTP != "",
		"entryPoints.websecure.forwardedHeaders.trustedIPs": trusts && proxy.HTTPS != "",
	} {
		if needed && lookUp(static, key) == nil {
			missing = append(missing, key)
		}
	}
	if proxy.Private != "" && lookUp(static, private) != proxy.Private { // another address might be public
		missing = append(missing, private)
	}
	const duration = "certificatesResolvers.firebreak.acme.certificatesDuration"
	if hours := backend.Proxy(proxy).Lifetime().Hours(); hours > 0 && proxy.ACME != "" && fmt.Sprint(lookUp(static, duration)) != fmt.Sprint(hours) {
		missing = append(missing, duration)
	}
	for _, key := range []string{"entryPoints.web.reusePort", "entryPoints.firebreak-private.reusePort"} {
		if reuses, _ := lookUp(static, key).(bool); !reuses && overlap(proxy.HTTP, proxy.Private) {
			missing = append(missing, key)
		}
	}
	if len(missing) > 0 {
		slices.Sort(missing)
		return fmt.Errorf("%s is your own file, so this command does not change it: copy %s from this text, "+
			"and run this command again\n%s", path, strings.Join(missing, ", "), wanted)
	}
	dir, _ := lookUp(static, directory).(string)
	if !filepath.IsAbs(dir) {
		return fmt.Errorf("make %s in %s an absolute path", directory, path)
	}
	p.template.To = filepath.Join(dir, filepath.Base(p.template.To))
	server, ok := lookUp(static, "certificatesResolvers.firebreak.acme.caServer").(string)
	if !ok {
		server = LetsEncrypt // Traefik's default
	}
	if proxy.ACME != "" && proxy.ACME != server {
		return fmt.Errorf("%s names another CA: set certificatesResolvers.firebreak.acme.caServer to %s, or use --acme %s", path, proxy.ACME, server)
	}
	hasHealth := lookUp(static, "entryPoints.firebreak-health") != nil && lookUp(static, "ping") != nil
	if proxy.Health != "" && !hasHealth {
		p.Warnings = append(p.Warnings, fmt.Sprintf("the health URL does not answer until you add 'ping: {manualRouting: true}' and "+
			"the entry point 'firebreak-health: {address: %q}' to %s, and restart Traefik", proxy.Health, path))
	}
	if err := checkTraefikCounts(path, static, proxy.Count); err != nil && proxy.Count != config.CountOff {
		p.leaveCountingOff(err)
	}
	p.warnOfReadTimeouts(path, static)
	return nil
}

// warnOfReadTimeouts names the routes' entry points that limit the time for a whole request.
func (p *Plan) warnOfReadTimeouts(path string, static map[string]any) {
	const key = "transport.respondingTimeouts.readTimeout"
	proxy := p.Edge.Proxy
	var limited []string
	for name, address := range map[string]string{"web": proxy.HTTP, "websecure": proxy.HTTPS, "firebreak-private": proxy.Private} {
		limit, err := time.ParseDuration(fmt.Sprint(lookUp(static, "entryPoints."+name+"."+key)))
		unlimited := err == nil && limit == 0
		if address != "" && !unlimited {
			limited = append(limited, name)
		}
	}
	if len(limited) > 0 {
		slices.Sort(limited)
		p.Warnings = append(p.Warnings, fmt.Sprintf("Traefik cuts uploads and gRPC streams after its readTimeout (60 s by default), "+
			"even while data flows: in %s, set %s to 0s for these entry points, and restart Traefik: %s", path, key, strings.Join(limited, ", ")))
	}
}

// lookUp returns the value of a dotted key, or nil. Like Traefik, it ignores case.
func lookUp(value any, key string) any {
	for part := range strings.SplitSeq(key, ".") {
		table, _ := value.(map[string]any)
		value = nil
		for name, inner := range table {
			if strings.EqualFold(name, part) {
				value = inner
			}
		}
	}
	return value
}
