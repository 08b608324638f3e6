package probe

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
)

// MaxPorts is how many ports of a machine are tried.
const MaxPorts = 8

// Key names a machine of an app.
type Key struct{ Region, Worker, ID string }

// Target is a machine that nobody confirms.
type Target struct {
	Key
	Version string // of the caller's record; if Known returns it, the other fields may be zero
	Address netip.Addr
	Ports   []uint16 // TCP; at least one
	AtHome  bool
	Routed  bool
	Saved   evidence.Finding // of an earlier process; it counts only if the machine is new to the Prober
}

// machine has the evidence about a Target.
type machine struct {
	app     string
	key     Key
	version string
	address netip.Addr
	ports   []uint16
	host    *host // nil once the machine is dead, or forgotten
	index   int   // in host.machines

	open      uint16        // the port that has been open; only it is tried from then on. Zero for none
	tries     int           // attempts so far
	refusals  int           // how many probes in a row were refused
	refusedAt time.Duration // the first refusal of that series

	// These two end when the port is open.
	refused   time.Duration // the longest series of refusals
	wasSilent bool          // its host has been unreachable

	isDead  bool // its port has refused while wasSilent was true
	finding evidence.Finding
}

// Set replaces the unconfirmed machines of an app. One that has other ports or another address is a new
// machine.
func (p *Prober) Set(app string, targets []Target) {
	before := p.apps[app]
	if len(before)+len(targets) == 0 {
		return
	}
	next := make(map[Key]*machine, len(targets))
	for _, t := range targets {
		m := before[t.Key]
		if m == nil || m.version != t.Version && (m.address != t.Address || !slices.Equal(m.ports, t.Ports)) {
			m = p.add(app, t)
		}
		m.version = t.Version
		next[t.Key] = m
	}
	var gone []*machine
	for key, m := range before { // in any order
		if next[key] != m {
			gone = append(gone, m)
		}
	}
	slices.SortFunc(gone, func(a, b *machine) int { return a.key.compare(b.key) })
	for _, m := range gone {
		p.setFinding(m, evidence.None)
		p.leaveHost(m)
	}
	p.apps[app] = next
	if len(next) == 0 {
		delete(p.apps, app)
	}
}

func (k Key) compare(o Key) int {
	return cmp.Or(cmp.Compare(k.Region, o.Region), cmp.Compare(k.Worker, o.Worker), cmp.Compare(k.ID, o.ID))
}

func (p *Prober) add(app string, t Target) *machine {
	m := &machine{app: app, key: t.Key, address: t.Address, ports: t.Ports}
	p.joinHost(m, t)
	switch t.Saved {
	case evidence.Dead:
		p.setFinding(m, evidence.Dead)
		return m
	case evidence.Unreachable:
		p.setUnreachable(m.host, max(m.host.unreachable, patience.Unreachable))
	case evidence.Refused:
		m.refused = patience.Refused
	}
	p.judge(m)
	return m
}

// HasApp reports whether Set has named a machine of an app.
func (p *Prober) HasApp(app string) bool { return p.apps[app] != nil }

// Known returns what the probes have found, and the Version of the Target. That is empty if Set has not
// named the machine.
func (p *Prober) Known(app string, k Key) (_ evidence.Finding, version string) {
	m := p.apps[app][k]
	if m == nil {
		return evidence.None, ""
	}
	return m.finding, m.version
}

// nextPort returns the port to try. A machine may list ports at which it never listens, or which a
// firewall closes, so they take turns until one is open.
func (m *machine) nextPort() uint16 {
	m.tries++
	return cmp.Or(m.open, m.ports[(m.tries-1)%len(m.ports)])
}

// take records the outcome of a probe of a port.
func (m *machine) take(port uint16, outcome Outcome, now time.Duration) {
	switch {
	case m.open != 0 && port != m.open:
	case outcome == Open:
		m.open = port
		m.refusals = 0
		m.refused = 0
		m.wasSilent = false
	case outcome == NoAnswer:
		m.refusals = 0
	default:
		m.refusals++
		if m.refusals == 1 {
			m.refusedAt = now
		}
		if m.open != 0 || m.refusals >= len(m.ports) { // each port that counts has refused
			m.refused = max(m.refused, now-m.refusedAt)
			m.isDead = m.wasSilent
		}
	}
}

// judge updates the finding of a machine.
func (p *Prober) judge(m *machine) {
	if m.host == nil {
		return
	}
	m.wasSilent = m.wasSilent || m.host.unreachable >= patience.Unreachable
	p.setFinding(m, evidence.Judge(evidence.Evidence{
		ShortLived: fleet.IsShortLived(m.key.Worker), Unreachable: m.host.unreachable, Refused: m.refused, RefusedAfterSilence: m.isDead,
	}))
}

func (p *Prober) setFinding(m *machine, f evidence.Finding) {
	if m.finding != f {
		m.finding = f
		p.changed[m.app] = append(p.changed[m.app], m.key)
		p.news = true
	}
	if f == evidence.Dead { // no answer could change that
		p.leaveHost(m)
	}
}

// Finding is a machine with evidence against it.
type Finding struct {
	Key
	App     string
	Address netip.Addr
	Finding evidence.Finding
}

// Findings returns all machines with evidence against them, sorted by their keys.
func (p *Prober) Findings() (out []Finding) {
	for _, machines := range p.apps { // in any order
		for _, m := range machines { // in any order
			if m.finding != evidence.None {
				out = append(out, Finding{m.key, m.app, m.address, m.finding})
			}
		}
	}
	slices.SortFunc(out, func(a, b Finding) int { return cmp.Or(a.Key.compare(b.Key), cmp.Compare(a.App, b.App)) })
	return out
}
