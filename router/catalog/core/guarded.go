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

const (
	// guardedKept is the least time between two searches for guarded hosts that have no machine any more.
	guardedKept = time.Minute
	// maxGuarded limits the addresses of each region, so that none can crowd out another's. A region has at
	// most 256 hosts, each with two families.
	maxGuarded = 512
)

// guarded has the public addresses of Docker's machines. Their hosts admit only the edges that have called them.
type guarded struct {
	hosts    map[string]map[netip.Addr]bool // by region
	searched time.Time                      // when all claims were last read
	changed  bool                           // since the last call of GuardedHosts
}

// note adds the addresses of a machine if it is one of Docker, and reports whether it has any that is guarded.
func (g *guarded) note(region string, m *regionv1.Machine) bool {
	return strings.Contains(m.GetMetadata(), `"source":"docker"`) && g.add(region, m.GetAddresses())
}

func (g *guarded) add(region string, addresses []string) (anyPublic bool) {
	for _, text := range addresses {
		ip, err := netip.ParseAddr(text)
		if err != nil || endpoint.IsPrivate(ip) {
			continue
		}
		anyPublic = true
		if g.hosts[region] == nil {
			g.hosts[region] = map[netip.Addr]bool{}
		}
		if !g.hosts[region][ip] && len(g.hosts[region]) < maxGuarded {
			g.hosts[region][ip] = true
			g.changed = true
		}
	}
	return anyPublic
}

// GuardedHosts returns the sorted addresses at which the proxy must ask for admission, if they may have changed.
func (c *Core) GuardedHosts(now time.Time) (hosts []netip.Addr, changed bool) {
	g := &c.guarded
	if g.searched.IsZero() || len(g.hosts) > 0 && now.Sub(g.searched) >= guardedKept {
		c.searchGuarded(now)
	}
	if !g.changed {
		return nil, false
	}
	g.changed = false
	for region, own := range g.hosts { // in any order
		if c.Place.MayUse(region, false) {
			hosts = slices.AppendSeq(hosts, maps.Keys(own))
		}
	}
	slices.SortFunc(hosts, netip.Addr.Compare)
	return slices.Compact(hosts), true
}

// searchGuarded collects the guarded hosts from all claims.
func (c *Core) searchGuarded(now time.Time) {
	g := &c.guarded
	clear(g.hosts)
	g.searched = now
	g.changed = true
	for _, a := range c.apps { // in any order
		for region, p := range a.parts { // in any order
			for _, cl := range p.claims {
				if flags, rest := cl.machine(); flags&flagGuarded != 0 {
					g.add(region, rest.strings(nil))
				}
			}
		}
	}
}
