package core

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// guardedKept is the least time between two searches for guarded hosts that have no machine any more.
const guardedKept = time.Minute

// guarded has the public addresses of Docker's machines. Their hosts admit only the edges that have called them.
type guarded struct {
	hosts    map[netip.Addr]bool
	searched time.Time // when all claims were last read
	changed  bool      // since the last call of GuardedHosts
}

// note adds the addresses of a machine if it is one of Docker, and reports whether it has any that is guarded.
func (g *guarded) note(m *regionv1.Machine) bool {
	return strings.Contains(m.GetMetadata(), `"source":"docker"`) && g.add(m.GetAddresses())
}

func (g *guarded) add(addresses []string) (anyPublic bool) {
	for _, text := range addresses {
		ip, err := netip.ParseAddr(text)
		if err != nil || endpoint.IsPrivate(ip) {
			continue
		}
		anyPublic = true
		if g.hosts == nil {
			g.hosts = map[netip.Addr]bool{}
		}
		g.changed = g.changed || !g.hosts[ip]
		g.hosts[ip] = true
	}
	return anyPublic
}

// GuardedHosts returns the sorted addresses at which the proxy must ask for admission, if they may have changed.
func (c *Core) GuardedHosts(now time.Time) (hosts []netip.Addr, changed bool) {
	g := &c.guarded
	if g.searched.IsZero() || len(g.hosts) > 0 && now.Sub(g.searched) >= guardedKept {
		*g = guarded{searched: now, changed: true}
		for _, a := range c.apps { // in any order
			for _, p := range a.parts { // in any order
				for _, cl := range p.claims {
					if flags, rest := cl.machine(); flags&flagGuarded != 0 {
						g.add(rest.strings(nil))
					}
				}
			}
		}
	}
	if !g.changed {
		return nil, false
	}
	g.changed = false
	return slices.SortedFunc(maps.Keys(g.hosts), netip.Addr.Compare), true
}
