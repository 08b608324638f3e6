package tally

import (
	"maps"
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

const (
	// maxReleases limits the totals of one app in one region. Further releases count as one without a name.
	maxReleases = 16

	sweepEvery = time.Minute // between two searches for an app's idle entries
)

// app holds the counts of one app.
type app struct {
	series   uint64 // never zero; changes whenever a machine's counts are dropped
	machines map[netip.AddrPort]*machine
	releases map[release]*entry
	usedAt   time.Time
	sweptAt  time.Time
}

type release struct{ region, name string }

type entry struct {
	Counts
	usedAt time.Time
}

func (e *entry) add(more Counts, now time.Time) {
	e.Counts = e.Plus(more)
	e.usedAt = now
}

// machine is the machine that was last seen at an address. It outlasts its row, because requests do.
type machine struct {
	entry
	identity
	release string
	hosts   *endpoint.HostNames
}

type identity struct{ region, worker, id string }

func identityOf(e *endpoint.Endpoint) identity { return identity{e.Region, e.Worker, e.Machine} }

func newApp(now time.Time) *app {
	return &app{series: newSeries(), machines: map[netip.AddrPort]*machine{}, releases: map[release]*entry{}, sweptAt: now}
}

func newSeries() uint64 { return rand.Uint64() | 1 }

// assign adds counts to the machines at their addresses, and to their releases.
func (a *app) assign(counts map[netip.AddrPort]Counts, candidates []endpoint.Endpoint, now time.Time) {
	for at, e := range machinesAt(counts, candidates) {
		m := a.machines[at]
		if m == nil || m.identity != identityOf(e) {
			if m != nil {
				a.series = newSeries()
			}
			m = &machine{identity: identityOf(e)}
			a.machines[at] = m
		}
		m.release = e.Release
		m.hosts = e.HostNames
	}
	for at, more := range counts {
		var r release
		if m := a.machines[at]; m != nil {
			m.add(more, now)
			r = release{m.region, m.release}
		}
		a.totalOf(r).add(more, now)
	}
}

// machinesAt returns the first candidate at each of the addresses, as package endpoint gives it the traffic.
func machinesAt(addresses map[netip.AddrPort]Counts, candidates []endpoint.Endpoint) map[netip.AddrPort]*endpoint.Endpoint {
	out := map[netip.AddrPort]*endpoint.Endpoint{}
	for i := 0; i < len(candidates) && len(out) < len(addresses); i++ {
		e := &candidates[i]
		for address := range endpoint.Addresses(e) {
			for _, s := range e.Services {
				at := netip.AddrPortFrom(address, uint16(s.Port))
				if _, wanted := addresses[at]; wanted && out[at] == nil && !e.Gone {
					out[at] = e
				}
			}
		}
	}
	return out
}

func (a *app) totalOf(r release) *entry {
	if a.releases[r] == nil && a.releasesIn(r.region) >= maxReleases {
		r.name = ""
	}
	if a.releases[r] == nil {
		a.releases[r] = &entry{}
	}
	return a.releases[r]
}

func (a *app) releasesIn(region string) (n int) {
	for r := range a.releases {
		if r.region == region {
			n++
		}
	}
	return n
}

func (a *app) forgetIdle(now time.Time) {
	if now.Sub(a.sweptAt) < sweepEvery {
		return
	}
	a.sweptAt = now
	before := len(a.machines)
	maps.DeleteFunc(a.machines, func(_ netip.AddrPort, m *machine) bool { return now.Sub(m.usedAt) > forgetAfter })
	maps.DeleteFunc(a.releases, func(_ release, e *entry) bool { return now.Sub(e.usedAt) > forgetAfter })
	if len(a.machines) < before {
		a.series = newSeries()
	}
}
