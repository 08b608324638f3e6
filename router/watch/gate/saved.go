package gate

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/router/content"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// Saved is what a router remembers over its restart: of an app in a region, or else of the region.
type Saved struct {
	Region  fleet.Region `json:"region"`
	Proxies []string     `json:"proxies,omitempty"` // the region's own checking proxies
	App     fleet.App    `json:"app,omitempty"`
	Hold    *SavedHold   `json:"hold,omitempty"`
	Denied  []SavedRow   `json:"denied,omitempty"`
}

// SavedHold is a trial that has failed.
type SavedHold struct {
	Tester     string `json:"tester,omitempty"`
	TriesLeft  int    `json:"tries_left,omitempty"`
	LostAtHome string `json:"lost_at_home,omitempty"`
}

// SavedRow is a denied row. Without a digest, the denial is of the version that the region has.
type SavedRow struct {
	Worker fleet.Worker    `json:"worker"`
	ID     fleet.MachineID `json:"id"`
	Digest content.Digest  `json:"content,omitempty"`
}

// Save returns what Restore needs.
func (g *Gate) Save() (out []Saved) {
	if names := slices.DeleteFunc(g.proxies.namesAtHome(), func(name string) bool { return !g.proxies.counts(name) }); len(names) > 0 {
		out = append(out, Saved{Region: g.region, Proxies: names})
	}
	for _, name := range slices.Sorted(maps.Keys(g.apps)) {
		a := g.apps[name]
		s := Saved{Region: g.region, App: name}
		if a.hasFailed(&g.proxies) {
			s.Hold = &SavedHold{Tester: a.tester, TriesLeft: a.triesLeft, LostAtHome: a.lostAtHome}
		}
		for _, k := range slices.SortedFunc(maps.Keys(a.denied), follow.Compare) {
			s.Denied = append(s.Denied, SavedRow{k.Worker, k.ID, a.denied[k]})
		}
		if s.Hold != nil || s.Denied != nil {
			out = append(out, s)
		}
	}
	return out
}

// Restore takes one entry of an earlier run. Its proxies count as having vanished at the router's start.
func (g *Gate) Restore(s Saved) {
	for _, name := range s.Proxies {
		g.proxies.away[name] = absence{atHome: true, until: patience.Return}
	}
	if s.App == "" {
		return
	}
	a := g.app(s.App)
	if s.Hold != nil {
		a.tester = s.Hold.Tester
		a.lostAtHome = s.Hold.LostAtHome
		a.triesLeft = min(max(s.Hold.TriesLeft, 0), foreignTries)
	}
	if a.tester != "" {
		g.proxies.away[a.tester] = absence{until: patience.Return}
	}
	for _, row := range s.Denied {
		a.denied[follow.Key{Worker: row.Worker, ID: row.ID}] = row.Digest
	}
}
