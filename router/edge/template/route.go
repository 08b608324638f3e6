package template

import (
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/certdir"
	"github.com/firebreak-dev/firebreak/router/edge/internal/settings"
)

// Site is a host name or wildcard with its routes, as templates see it. Its names are validated, so
// they are strings and not Text.
type Site struct {
	Host        string       // may begin with "*."
	Certificate *Certificate // nil for none
	Routes      []Route      // the longest path first
	Private     bool         // it belongs to the private listener

	// Parts are the Routes, and further ones for the other spellings of the paths of settings files. Match
	// them by PathRegexp, in this order.
	Parts []Route

	// MixedSettings says that the settings depend on the path. A path that the proxy and the app read
	// differently could then avoid a login.
	MixedSettings bool
}

// Name returns letters, digits and underscores that depend only on the host.
func (s Site) Name() string { return backend.SafeName(s.Host) }

// Wildcard reports whether the host begins with "*.".
func (s Site) Wildcard() bool { return strings.HasPrefix(s.Host, "*.") }

// Domain returns the host without "*.".
func (s Site) Domain() string { return strings.TrimPrefix(s.Host, "*.") }

// HostRegexp returns a regular expression for the host, without anchors and backslashes.
func (s Site) HostRegexp() string { return toRegexp.Replace(s.Host) }

var toRegexp = strings.NewReplacer(".", "[.]", "*", "[^.]+")

// HasRoot reports whether every path has a route.
func (s Site) HasRoot() bool { return s.Routes[len(s.Routes)-1].Path == "" }

// HasPlainPaths reports whether the site has a route with a path, and its routes have no settings and
// only one protocol. A proxy can then serve all of them with the same directives.
func (s Site) HasPlainPaths() bool {
	longest := s.Routes[0]
	return longest.Path != "" && !slices.ContainsFunc(s.Routes, func(r Route) bool { return r.Settings != "" || r.Protocol != longest.Protocol })
}

// Route is one path of a site, as templates see it.
type Route struct {
	Host, Path             string // the host is that of the site
	App, Service, Protocol string
	Settings               string // the user's own text; empty for none, and if the route is broken
	Broken                 bool   // its settings cannot be used, or the proxy refuses it
	Closed                 bool   // it must answer 503: it is vacant, or broken

	own  backend.Pool // see backend.PoolOf
	rest string       // the end of Path that matches in any letter case
	sum  settings.Sum // zero if the route is broken
	pass *pass
}

// Format prints the pattern. Without it, fmt would print all fields.
func (r Route) Format(f fmt.State, _ rune) { fmt.Fprint(f, r.Host+r.Path) }

// Name returns letters, digits and underscores that depend only on the host and the path.
func (r Route) Name() string {
	return backend.SafeName(r.Host + r.Path + strings.Repeat(" ", len(r.rest)))
}

// PathRegexp returns a regular expression for the path, without anchors and backslashes.
func (r Route) PathRegexp() string {
	if r.rest == "" {
		return toRegexp.Replace(r.Path)
	}
	return toRegexp.Replace(r.spelled()) + "(?i:" + toRegexp.Replace(r.rest) + ")"
}

// spelled returns the start of the path that is case-sensitive.
func (r Route) spelled() string { return strings.TrimSuffix(r.Path, r.rest) }

// Pool returns the name of the route's pool, or "" if the route is closed.
func (r Route) Pool() string {
	if r.Closed {
		return ""
	}
	return r.pool().Name()
}

// Endpoints returns the machines that serve the route.
func (r Route) Endpoints() []Endpoint {
	if r.Closed {
		return nil
	}
	return r.pool().Endpoints()
}

func (r Route) pool() Pool { return Pool{r.own, r.pass} }

// Pool is the machines behind routes or behind a private name, as templates see them.
type Pool struct {
	backend.Pool
	pass *pass
}

// Endpoints returns the machines. A template that does not call it is not rendered when they change.
func (p Pool) Endpoints() []Endpoint { return p.pass.poolEndpoints(p.Pool) }

// Certificate is a certificate with its key, as templates see it.
type Certificate struct {
	Names       []string // the hosts for which it is the best certificate
	Fingerprint string

	of   *certdir.Certificate
	pass *pass
}

// Format prints the fingerprint. Without it, fmt could print the key.
func (c Certificate) Format(f fmt.State, _ rune) { fmt.Fprint(f, c.Fingerprint) }

// File returns the path of an attachment that has the chain and the key.
func (c Certificate) File() (string, error) {
	return c.pass.attach(c.Fingerprint+pemExtension, slices.Concat(c.of.Chain, c.of.Key))
}

// maxPlainSites bounds a group of sites with plain paths, because nginx tries its routes one by one.
const maxPlainSites = 100

// alike groups the sites that differ only in their hosts, their machines, and their paths if HasPlainPaths.
// Each wildcard is a group of its own, and those come last. The Routes of the result are the Parts.
func alike(sites []Site) [][]Site {
	var groups, wildcards [][]Site
	index := map[string]int{}
	for _, s := range sites {
		if s.Parts != nil {
			s.Routes = s.Parts
		}
		if s.Wildcard() {
			wildcards = append(wildcards, []Site{s})
			continue
		}
		key := s.groupKey()
		i, known := index[key]
		if !known || s.HasPlainPaths() && len(groups[i]) == maxPlainSites {
			i = len(groups)
			index[key] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], s)
	}
	return append(groups, wildcards...)
}

func (s Site) groupKey() string {
	key := fmt.Appendf(nil, "%p %t ", s.Certificate, s.MixedSettings)
	if s.HasPlainPaths() {
		return string(key) + s.Routes[0].Protocol
	}
	for _, r := range s.Routes {
		key = fmt.Appendf(key, "%q %s %t %q ", r.PathRegexp(), r.Protocol, len(r.Endpoints()) == 0, r.Settings)
	}
	return string(key)
}

// indent puts spaces before each line of a text. A Text stays one escaped word.
func indent(spaces int, text any) string {
	prefix := strings.Repeat(" ", spaces)
	return prefix + strings.ReplaceAll(fmt.Sprint(text), "\n", "\n"+prefix)
}
