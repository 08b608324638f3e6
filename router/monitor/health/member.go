package health

import (
	"maps"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
)

// StartGrace is how long a host that has joined may take to show up, before that is an alarm.
const StartGrace = 2 * time.Minute

// Membership is what the issuer says of a process. It stays as it is while no global node answers.
type Membership struct {
	Token    string `json:"token,omitempty"`          // id of the token that it joined with; empty if unknown
	JoinedMS int64  `json:"joined_unix_ms,omitempty"` // zero if unknown
	Unseen   bool   `json:"unseen,omitempty"`         // only the issuer knows of it
	Vouched  bool   `json:"vouched,omitempty"`        // it has not started yet, or it follows a global node
	Revoked  bool   `json:"revoked,omitempty"`
}

// IsJoining reports whether the process is new, and its silence is no alarm.
func (p *Process) IsJoining() bool {
	return p.Unseen && (p.Quiet < StartGrace || p.Unstarted && fleet.IsShortLived(p.Name))
}

// admitHosts takes the issuer's members into the roster, as far as this round has heard of them.
func (c *Collector) admitHosts() {
	for k, h := range c.hosts {
		p := c.processes[k]
		if c.isMissing(k, h) {
			p = c.admit(k, h)
		}
		if p == nil || h.left {
			continue
		}
		p.Token = h.token
		p.JoinedMS = h.joinedMS
		p.Vouched = p.Vouched || h.isVouched()
		peersTellAddress := p.Gateway && p.Peers != ""
		if k.role == alarm.RoleRegion && (p.Address == "" || h.follows && !p.Answers && !peersTellAddress) {
			c.enterNode(c.regions[k.region], k.name, h.address)
		}
	}
}

// isMissing reports whether the roster lacks a host that belongs into it, and has room for it.
func (c *Collector) isMissing(k key, h host) bool {
	if p := c.processes[k]; p != nil {
		return h.isVouched() && !p.expected() && h.joinedMS > unixMS(p.leftAt)
	}
	if k.role != alarm.RoleRegion {
		return h.isVouched() && (k.role != alarm.RoleEdge || c.edges < MaxEdges/2)
	}
	r := c.regions[k.region]
	if r == nil || h.revoked || len(r.nodes) >= MaxNodes || c.evicted[k] == h.joinedMS {
		return false
	}
	if h.follows {
		return true
	}
	if r.removal != nil && h.joinedMS < *r.removal { // it was removed with its region; both are times of the global nodes
		return false
	}
	// Until the region has listed its nodes, any member may be one. Half of the room is for those that run.
	return len(r.nodes) < MaxNodes/2 && (h.unstarted || !r.Listed && !r.this.view.GetFit())
}

func (c *Collector) admit(k key, h host) *Process {
	var p *Process
	if k.role == alarm.RoleRegion {
		p = c.enterNode(c.regions[k.region], k.name, h.address)
	} else {
		p = c.nameSeed(k, h.address)
		p.Address = h.address
		p.ShortLived = k.role == alarm.RoleEdge && fleet.IsShortLived(k.name)
	}
	p.Joined = true
	p.Unseen = h.isVouched()
	p.CertificateEnds = 0 // of an earlier host with this name
	p.answeredAt = c.cfg.Now()
	if joined := time.UnixMilli(h.joinedMS); h.unstarted && joined.Before(p.answeredAt) {
		p.answeredAt = joined
	}
	return p
}

// dropUnlisted removes a node that its region does not list, unless the issuer vouches for it. That
// does not save an evicted node: a global node takes some time to notice that a follower has vanished.
func (c *Collector) dropUnlisted(p *Process) {
	if p.Vouched {
		if p.listedBy == "" || p.Answers && p.Reach == alarm.Answered {
			return
		}
		c.evicted[p.key()] = p.JoinedMS
	}
	c.remove(p)
}

// applyHosts ends a round for the issuer's members. It removes the processes that have left, and those
// that nobody has seen and the issuer has ceased to vouch for.
func (c *Collector) applyHosts(now time.Time) {
	for k, p := range c.processes {
		h := c.hosts[k]
		if c.hosts != nil {
			p.Vouched = h.isVouched()
			p.Unstarted = h.unstarted
			p.Revoked = h.revoked && p.Joined
			p.LockedOut = p.Revoked && !h.left // if that host has left, this is a later one with its name
		}
		if p.Unseen && (p.Peers != "" || p.seenAt.After(p.leftAt)) {
			p.Unseen = false
			if p.Reach.Failed() { // it was tried before it had started
				p.Reach = alarm.NotTried
				p.triedAt = time.Time{}
			}
		}
		p.Unstarted = p.Unstarted && p.Unseen
		isOverdue := p.Unstarted && fleet.IsShortLived(p.Name) && now.Sub(p.answeredAt) > timescale.Of(ShortLife)
		if h.left {
			c.applyDeparture(p, h, now)
		}
		if p.Unseen && (!p.Vouched || isOverdue) {
			c.dropUnseen(p)
		}
	}
	if c.hosts != nil {
		maps.DeleteFunc(c.evicted, func(k key, _ int64) bool { return !c.hosts[k].isVouched() })
	}
}

// dropUnseen undoes the admission of a process. A seed stays, and so does the record of a removal.
func (c *Collector) dropUnseen(p *Process) {
	p.Unseen = false
	p.Unstarted = false
	if !p.Seed && p.leftAt.IsZero() {
		c.remove(p)
	}
}
