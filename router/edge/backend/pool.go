package backend

import (
	"crypto/sha256"
	"encoding/hex"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// Pool is the machines of an app that speak one protocol on one service. The routes of one host can share it.
type Pool struct {
	App, Service string
	Protocol     string // http, h2c or https
	SkipsHome    bool   // as in route.Route
	Host         string // it has only the machines that serve this host name or wildcard; empty for a private app
}

// PoolOf returns the pool of a route. A vacant route must not use it.
func PoolOf(r route.Route) Pool {
	return Pool{App: r.App, Service: r.Service, Protocol: r.Protocol, SkipsHome: r.SkipsHome, Host: r.Host}
}

// Name returns the SafeName of the pool.
func (p Pool) Name() string { return SafeName(p.Text()) }

// Text returns APP/SERVICE/PROTOCOL, perhaps with "/foreign" and "@HOST".
func (p Pool) Text() string {
	text := p.App + "/" + p.Service + "/" + p.Protocol
	if p.SkipsHome {
		text += "/foreign"
	}
	if p.Host != "" {
		text += "@" + p.Host
	}
	return text
}

// Selector selects the pool among the candidates of its app.
func (p Pool) Selector() endpoint.Selector {
	return route.SelectorOf(route.Route{Pattern: route.Pattern{Host: p.Host}, Service: p.Service, Protocol: p.Protocol, SkipsHome: p.SkipsHome})
}

// maxReadable is how many bytes of a text its SafeName shows.
const maxReadable = 40

// SafeName returns a name of at most 64 letters, digits and underscores. It ends in a cryptographic hash,
// so that no label can be made to take the name of another.
func SafeName(text string) string {
	name := []byte(text[:min(len(text), maxReadable)])
	for i, c := range name {
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') {
			name[i] = '_'
		}
	}
	sum := sha256.Sum256([]byte(text))
	return string(hex.AppendEncode(append(name, '_'), sum[:10]))
}

// PrivateApps returns the pools of the private listener, sorted by app.
func PrivateApps(c *catalog.Client) (pools []Pool) {
	for _, app := range c.Apps() {
		view, _ := c.Lookup(app)
		if pool, ok := PrivateApp(app, view); ok {
			pools = append(pools, pool)
		}
	}
	return pools
}

// PrivateApp returns the pool that serves calls to an app, if the app has machines. Its protocol is that of
// the best machine.
func PrivateApp(app string, v catalog.View) (Pool, bool) {
	if !HasMachines(v) || fleet.App(app).Check() != nil {
		return Pool{}, false
	}
	pool := Pool{App: app, Service: route.DefaultService, Protocol: endpoint.HTTP1}
	if protocol, sole := SoleProtocol(v.Candidates, endpoint.HTTP, endpoint.Speaks); sole {
		pool.Protocol = protocol
	} else if best := endpoint.Select(v.Candidates, endpoint.HTTP, ""); len(best) > 0 {
		pool.Protocol = endpoint.Speaks(best[0].Service)
	}
	return pool, true
}
