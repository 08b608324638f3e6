package health

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	// ShortLife is how long a short-lived edge is expected after it was last seen.
	ShortLife = 10 * time.Minute
	// MaxEdges limits the edges in the roster.
	MaxEdges = 10_000
	// MaxNodes limits the nodes of one region in the roster.
	MaxNodes = 2000

	// rememberLeft is how long the roster remembers that a process was taken out, so that a router
	// that was down meanwhile does not bring it back.
	rememberLeft = 30 * 24 * time.Hour
)

type key struct{ role, region, name string }

// Process is a process of the roster.
type Process struct {
	alarm.Process
	Membership
	Status  proto.Message          // the last StatusResponse or EdgeReport; nil if there was none
	Regions []*globalv1.RegionInfo // of a global node that was asked for them
	Seed    bool                   // the configuration or the command line names it
	Asked   bool                   // at its own address, or it has answered

	self       bool
	wasHeard   bool      // others heard it in the last complete round, so it would return to the roster at once
	answeredAt time.Time // or else when it entered the roster
	seenAt     time.Time // when anybody last had a sign of life from it
	leftAt     time.Time // when it was taken out; it is expected again once it is seen later
	expiredAt  time.Time // of a short-lived region node; a later answer undoes it
	ending     ending    // what the router knows of that expiry
	triedAt    time.Time // the last attempt at its address
	listedBy   string    // name and incarnation of the node that listed it last
	hosts      hostList  // of a global node

	answeredIn int     // the last round in which it answered
	askedIn    int     // the last round in which it was asked at its address
	askedFor   Request // in that round
}

func (p *Process) key() key { return key{p.Role, p.Region, p.Name} }

func (p *Process) expected() bool {
	return p.leftAt.IsZero() || p.seenAt.After(p.leftAt) || p.Unseen && p.JoinedMS > p.leftAt.UnixMilli()
}

// see records a sign of life. It counts as later than a removal, whatever the clocks say.
func (p *Process) see(now time.Time) {
	p.seenAt = latest(p.seenAt, now, p.leftAt.Add(time.Millisecond))
}

func (p *Process) leave(now time.Time) { p.leftAt = latest(now, p.seenAt, fromUnixMS(p.JoinedMS)) }

// latest returns the latest of some times, in whole milliseconds as other routers get them.
func latest(times ...time.Time) time.Time {
	return slices.MaxFunc(times, time.Time.Compare).Truncate(time.Millisecond)
}

// enter returns a process, which it adds to the roster if it is new.
func (c *Collector) enter(k key) *Process {
	p := c.processes[k]
	if p == nil {
		p = &Process{Process: alarm.Process{Role: k.role, Region: k.region, Name: k.name}, answeredAt: c.cfg.Now()}
		c.processes[k] = p
		if k.role == alarm.RoleRegion && k.region != "" {
			c.region(k.region).nodes[k.name] = p
		} else if k.role == alarm.RoleEdge {
			c.edges++
		}
	}
	return p
}

func (c *Collector) remove(p *Process) {
	if p.Role == alarm.RoleEdge {
		c.edges--
	}
	delete(c.processes, p.key())
	if r := c.regions[p.Region]; r != nil && p.Role == alarm.RoleRegion {
		delete(r.nodes, p.Name)
	}
}

// nameSeed returns the process with a key. It takes the place of an unnamed seed at its address.
func (c *Collector) nameSeed(k key, address string) *Process {
	p := c.enter(k)
	for _, role := range []string{k.role, ""} {
		for _, region := range []string{k.region, ""} {
			if seed := c.processes[key{role, region, address}]; seed != nil && seed != p {
				p.Address, p.Socket, p.Seed, p.Reached = seed.Address, seed.Socket, p.Seed || seed.Seed, true
				p.Reach, p.Error, p.Asked, p.askedIn, p.askedFor = seed.Reach, seed.Error, seed.Asked, seed.askedIn, seed.askedFor
				c.remove(seed)
			}
		}
	}
	return p
}

// sorted returns the processes that are expected and pass a test: by role and region, and then by
// name.
func (c *Collector) sorted(keep func(*Process) bool) (all []*Process) {
	roles := []string{alarm.RoleRegion, alarm.RoleGlobal, alarm.RoleRouter, alarm.RoleEdge}
	for _, p := range c.processes { // in any order
		if p.expected() && keep(p) {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b *Process) int {
		return cmp.Or(
			cmp.Compare(slices.Index(roles, a.Role), slices.Index(roles, b.Role)), cmp.Compare(a.Region, b.Region),
			cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name),
		)
	})
	return all
}

// expire removes short-lived edges that have not been seen, and forgets old removals.
func (c *Collector) expire(now time.Time) {
	for _, p := range c.processes {
		if p.ShortLived && now.Sub(p.answeredAt) > ShortLife || !p.expected() && !p.Seed && !p.Vouched && now.Sub(p.leftAt) > rememberLeft {
			c.remove(p)
		}
	}
}

// Errors of Forget.
var (
	ErrUnknown = errors.New("not in the roster (the list of expected edges and routers)")
	ErrRuns    = errors.New("process is still running")
)

// Forget takes an edge, a router or a global node out of the roster, if the last round found no sign of life.
func (c *Collector) Forget(role, name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.processes[key{role, "", name}]
	switch {
	case p == nil || !p.expected() || !isShared(role):
		return ErrUnknown
	case p.Unstarted:
	case p.wasHeard, !slices.ContainsFunc(c.alarms, func(t alarm.Alarm) bool { return t.SaysGone(p.Process) }):
		return ErrRuns
	}
	p.leave(c.cfg.Now())
	return nil
}

// isShared reports whether routers tell each other of the processes of a role. Region nodes are listed
// by their region.
func isShared(role string) bool {
	return role == alarm.RoleEdge || role == alarm.RoleRouter || role == alarm.RoleGlobal
}

// Shared returns the part of the roster that other routers get.
func (c *Collector) Shared() (out []*routerv1.RosterEntry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.processes {
		if isShared(p.Role) && (!p.seenAt.IsZero() || p.Unseen && !p.expected()) {
			out = append(out, &routerv1.RosterEntry{
				Role: p.Role, Name: p.Name, Address: p.Address, ShortLived: p.ShortLived, Router: p.Router,
				SeenUnixMs: unixMS(p.seenAt), LeftUnixMs: unixMS(p.leftAt), CertificateEndsUnixMs: p.CertificateEnds, Joined: p.Joined,
			})
		}
	}
	return out
}

// merge adds what another router's roster knows better.
func (c *Collector) merge(entries []*routerv1.RosterEntry) {
	for _, e := range entries[:min(len(entries), 2*MaxEdges)] {
		if !isShared(e.GetRole()) || e.GetName() == "" {
			continue
		}
		k, seen := key{e.GetRole(), "", e.GetName()}, fromUnixMS(e.GetSeenUnixMs())
		p := c.enter(k)
		if k.role != alarm.RoleEdge {
			p = c.nameSeed(k, e.GetAddress())
			p.Address = cmp.Or(p.Address, e.GetAddress())
		}
		if seen.After(p.seenAt) && !p.Answers {
			p.CertificateEnds, p.Joined = e.GetCertificateEndsUnixMs(), p.Joined || e.GetJoined()
			if p.Role == alarm.RoleEdge {
				p.answeredAt, p.Address, p.ShortLived, p.Router = seen, e.GetAddress(), e.GetShortLived(), e.GetRouter()
			}
		}
		p.seenAt = latest(p.seenAt, seen)
		p.leftAt = latest(p.leftAt, fromUnixMS(e.GetLeftUnixMs()))
	}
}

// Departed records an edge whose connection to this router has ended, which a round may never have
// seen. A short-lived edge that said goodbye leaves the roster.
func (c *Collector) Departed(router string, report *routerv1.EdgeReport, goodbye bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.processes[key{alarm.RoleEdge, "", report.GetName()}]; p != nil && p.Answers && p.Router != router {
		return // it follows another router already
	}
	if p := c.hearEdge(router, report); p != nil {
		p.answeredIn, p.Answers = 0, false
		p.see(c.cfg.Now())
		if goodbye && p.ShortLived {
			p.leave(c.cfg.Now())
		}
	}
}

func unixMS(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

func fromUnixMS(ms int64) time.Time {
	if ms <= 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}
