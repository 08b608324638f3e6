package probe

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
)

// region is a region in which a probe has found an open port. Elsewhere a failed probe is no evidence,
// because the proxy may have a way there that this process lacks.
type region struct {
	failingSince time.Duration // of the probes that have failed since a port was open; zero if none has
	isOpen       bool          // see IsOpen
}

// Reach records that a region has an open port, or had one for an earlier process.
func (p *Prober) Reach(name string) {
	if p.regions[name] == nil {
		p.regions[name] = &region{}
	}
	p.regions[name].failingSince = 0
	p.setOpen(name, true)
}

func (p *Prober) regionFailed(a Attempt, now time.Duration) {
	r := p.regions[a.region]
	if r.failingSince == 0 {
		r.failingSince = now
	}
	if now-r.failingSince >= patience.Unreachable {
		p.setOpen(a.region, false)
	}
}

func (p *Prober) setOpen(name string, isOpen bool) {
	if r := p.regions[name]; r.isOpen != isOpen {
		r.isOpen = isOpen
		p.changedRegions = append(p.changedRegions, name)
		p.news = true
	}
}

// HasReached reports whether probes count in a region.
func (p *Prober) HasReached(name string) bool { return p.regions[name] != nil }

// Reached returns the regions in which probes count, sorted.
func (p *Prober) Reached() []string { return slices.Sorted(maps.Keys(p.regions)) }

// IsOpen reports whether a region's ports answer: it has been reached, and its probes are not all failing.
// That needs no witness, because the proxy cannot use the region, whoever is at fault.
func (p *Prober) IsOpen(name string) bool { return p.HasReached(name) && p.regions[name].isOpen }

// TakeChangedRegions returns the regions for which IsOpen has changed since the last call.
func (p *Prober) TakeChangedRegions() []string {
	changed := p.changedRegions
	p.changedRegions = nil
	return changed
}
