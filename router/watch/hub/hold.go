package hub

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/follow"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/gate"
)

// addFeed registers a new feed, and gives its gate what an earlier run has saved.
func (h *Hub) addFeed(f *Feed) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.feeds[f.name] = f
	h.saved = slices.DeleteFunc(h.saved, func(s gate.Saved) bool {
		if s.Region == f.name {
			f.core.Gate.Restore(s) // nobody else has the feed yet
		}
		return s.Region == f.name
	})
}

func (h *Hub) allFeeds() []*Feed {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.SortedFunc(maps.Values(h.feeds), func(a, b *Feed) int { return cmp.Compare(a.name, b.name) })
}

// Restore takes the result of Save in an earlier run. Call it before the first NewFeed.
func (h *Hub) Restore(saved []gate.Saved) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.saved = saved
}

// Save returns the failed trials, the denials and each region's checking proxies.
func (h *Hub) Save() []gate.Saved {
	h.mu.Lock()
	saved := slices.Clone(h.saved)
	h.mu.Unlock()
	for _, f := range h.allFeeds() {
		f.Read(func(core *watch.Region) { saved = append(saved, core.Gate.Save()...) })
	}
	return saved
}

// Tick lets time pass in all regions, also in those that have no stream. Call it about once a second.
func (h *Hub) Tick() {
	for _, f := range h.allFeeds() {
		f.exchange(func(core *watch.Region) { core.Tick(h.cfg.Now()) })
	}
}

// Holds returns the holds of all regions, sorted.
func (h *Hub) Holds() (holds []gate.Hold) {
	for _, f := range h.allFeeds() {
		f.exchange(func(core *watch.Region) { holds = append(holds, core.Gate.Holds()...) })
	}
	return holds
}

// Deny is that method of a region's gate.
func (h *Hub) Deny(region fleet.Region, k follow.Key) []gate.Hold {
	return h.decide(region, k, (*gate.Gate).Deny)
}

// Release is that method of a region's gate. It also tells the proxies that withhold a row to try it again.
func (h *Hub) Release(region fleet.Region, k follow.Key) []gate.Hold {
	holds := h.decide(region, k, (*gate.Gate).Release)
	for _, c := range h.Clients() {
		for _, hold := range holds {
			if slices.Contains(hold.Proxies, c.name) {
				release := &routerv1.Release{Worker: string(hold.Worker), Id: string(hold.ID)}
				c.inbox.addRelease(&routerv1.WatchResponse{App: string(hold.App), Region: string(region), Event: &routerv1.WatchResponse_Release{Release: release}})
			}
		}
	}
	return holds
}

func (h *Hub) decide(region fleet.Region, k follow.Key, decision func(*gate.Gate, follow.Key) []gate.Hold) (holds []gate.Hold) {
	for _, f := range h.allFeeds() {
		if f.name == region {
			f.exchange(func(core *watch.Region) { holds = decision(core.Gate, k) })
		}
	}
	return holds
}

// Proxy is a client that answers trials: all connections with one name.
type Proxy struct {
	Name        string
	Home        fleet.Region
	State       *routerv1.CheckState // of its worst connection, without the rows; must not be modified
	BrokenSince time.Duration        // since when it IsBroken, by the monotonic clock
	Connections int
}

// IsBroken reports whether the proxy's check hangs or fails.
func (p Proxy) IsBroken() bool { return p.State.GetLate() || p.State.GetFailure() != "" }

// Proxies returns the clients that answer trials, sorted by name.
func (h *Hub) Proxies() []Proxy {
	byName := map[string]Proxy{}
	for _, c := range h.Clients() {
		p := c.inbox.getProxy()
		if p.State == nil {
			continue
		}
		other := byName[p.Name]
		if other.IsBroken() {
			p = other
		}
		p.Connections = other.Connections + 1
		byName[p.Name] = p
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b Proxy) int { return cmp.Compare(a.Name, b.Name) })
}

// SetOtherRouters sets the addresses of the fleet's other routers.
func (h *Hub) SetOtherRouters(addresses []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.routers = addresses
}

func (h *Hub) otherRouters() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.routers
}
