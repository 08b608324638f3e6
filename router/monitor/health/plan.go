package health

import (
	"cmp"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

// A node that answers through its gateway gets a handshake at its own address now and then. The
// limits keep a large fleet, or one large region, from using up the router's processors.
const (
	checkEvery           = 10 * time.Second
	checkFirewalledEvery = 10 * time.Minute // for a node that was never reached
	maxChecks            = 32               // in one round
	maxDoubted           = 32               // nodes of one region that one wave asks because they are missed
)

// begin starts a round.
func (c *Collector) begin(whole bool) {
	c.round++
	c.instances.beginRound()
	for _, r := range c.regions {
		r.this = regionRound{whole: whole}
	}
	for _, p := range c.processes {
		if p.Role != alarm.RoleRegion {
			p.Answers, p.Peers, p.PeersAge = false, "", 0
		}
	}
	c.checks, c.globalView = 0, nil
	c.hosts = nil
	if c.cfg.Self == nil {
		c.directory = nil
	}
}

// due returns the calls of the next wave.
func (c *Collector) due() (calls []*call) {
	var checks []*Process
	for _, name := range slices.Sorted(maps.Keys(c.regions)) {
		r := c.regions[name]
		if c.cfg.AskRegion != nil && (!r.this.asked || r.this.whole && r.this.part.State.Covered() && !r.this.askedPeers) {
			r.this.asked, r.this.askedPeers = true, r.this.whole
			calls = append(calls, &call{region: r, target: Target{Region: name}, request: statusOr(WithPeers, r.this.whole)})
		}
		if r.this.whole && c.cfg.Ask != nil {
			doubted, others := c.dueNodes(r)
			calls, checks = append(calls, doubted...), append(checks, others...)
		}
	}
	if c.cfg.Ask == nil {
		return calls
	}
	longestUntried(checks)
	for _, p := range checks[:min(len(checks), maxChecks-c.checks)] {
		c.checks++
		calls = append(calls, c.call(p, Handshake))
	}
	isDue := func(p *Process) bool {
		isWanted := p.Seed || !c.cfg.Narrow || p.Role == alarm.RoleGlobal && !p.Heard()
		return c.regions[p.Region] == nil && p.Role != alarm.RoleEdge && !p.self && isWanted && c.mayAsk(p, Status)
	}
	for _, p := range c.sorted(isDue) {
		calls = append(calls, c.call(p, statusOr(WithRegions, c.cfg.Self == nil)))
	}
	return calls
}

// statusOr returns a larger request if that is needed, and else Status.
func statusOr(larger Request, needed bool) Request {
	if needed {
		return larger
	}
	return Status
}

// dueNodes returns the calls to nodes of a region whose state is in doubt, and the other nodes that
// are due for a handshake.
func (c *Collector) dueNodes(r *Region) (calls []*call, checks []*Process) {
	now := c.cfg.Now()
	if view := r.nodes[r.this.view.GetNode()]; view != nil && !r.this.hasPeers && !c.cfg.Narrow && view.askedIn == c.round && c.mayAsk(view, WithPeers) {
		return []*call{c.call(view, WithPeers)}, nil
	}
	var doubted []*Process
	for _, name := range slices.Sorted(maps.Keys(r.nodes)) {
		switch p := r.nodes[name]; {
		case !p.Reachable() && !p.isNewcomer() && now.Sub(p.triedAt) < checkFirewalledEvery:
		case p.Peers == alarm.Expired && !p.isNewcomer() && !r.shouldTryExpired(p, now):
		case c.isDoubted(r, p):
			if c.mayAsk(p, Status) {
				doubted = append(doubted, p)
			}
		case !c.cfg.Narrow && c.mayAsk(p, Handshake) && (p.Reach.Failed() || now.Sub(p.triedAt) >= checkEvery):
			checks = append(checks, p)
		}
	}
	longestUntried(doubted)
	doubted = newcomersFirst(doubted)
	for _, p := range doubted[:min(len(doubted), maxDoubted)] {
		calls = append(calls, c.call(p, Status))
	}
	return calls, checks
}

// isDoubted reports whether a node has to say itself that it runs.
func (c *Collector) isDoubted(r *Region, p *Process) bool {
	switch {
	case p.answeredIn == c.round && p.Peers != alarm.Dead:
		return p.Reach.Failed() && p.Reachable()
	case p.Seed:
		return true
	case c.cfg.Narrow:
		return !p.Heard()
	case r.this.done || c.cfg.AskRegion == nil: // it could have answered through a gateway by now
		return p.answeredIn != c.round
	}
	return !p.Answers || p.Peers == alarm.Dead || p.Reach.Failed() && p.Reachable() // doubted in the last round: ask it together with its region
}

// isNewcomer reports whether the issuer vouches for a node that no peer expects.
func (p *Process) isNewcomer() bool { return p.Vouched && (p.Peers == "" || p.Peers == alarm.Expired) }

// newcomersFirst keeps the dead nodes of a region from using up the calls that a new one needs.
func newcomersFirst(all []*Process) []*Process {
	var first, rest []*Process
	for _, p := range all {
		if p.isNewcomer() && !p.Unstarted {
			first = append(first, p)
		} else {
			rest = append(rest, p)
		}
	}
	return append(first, rest...)
}

// longestUntried sorts processes by the time of the last attempt.
func longestUntried(all []*Process) {
	slices.SortStableFunc(all, func(a, b *Process) int { return a.triedAt.Compare(b.triedAt) })
}

// mayAsk reports whether a request can tell more of a process than this round knows.
func (c *Collector) mayAsk(p *Process, r Request) bool {
	return (p.askedIn != c.round || p.askedFor < r && p.Reach == alarm.Answered) && (p.Socket || isDialable(p.Address))
}

func (c *Collector) call(p *Process, r Request) *call {
	p.askedIn, p.askedFor = c.round, r
	t := Target{Role: p.Role, Region: p.Region, Name: p.Name, Address: p.Address, Socket: p.Socket, KnownHosts: p.hosts.digests()}
	if p.Name == p.Address {
		t.Name = ""
	}
	return &call{process: p, target: t, request: r}
}

// isDialable reports whether an address names a host. One that a process listens on may not.
func isDialable(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip, _ := netip.ParseAddr(host)
	return err == nil && host != "" && !ip.IsUnspecified()
}

// WithHost returns an address that a process listens on as others dial it: if it names no host, it
// gets that of from.
func WithHost(address, from string) string {
	_, port, err := net.SplitHostPort(address)
	if err != nil || isDialable(address) {
		return address
	}
	host, _, _ := net.SplitHostPort(from)
	return net.JoinHostPort(cmp.Or(host, "0.0.0.0"), port)
}
