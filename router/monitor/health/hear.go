package health

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// hearAll takes the answers of a wave into the roster.
func (c *Collector) hearAll(calls []*call) {
	for _, one := range calls {
		if one.process == nil {
			c.hearRegion(one)
		} else if c.processes[one.process.key()] == one.process {
			c.hearProcess(one)
		}
	}
	c.admitHosts()
	for _, r := range c.regions {
		c.applyView(r)
	}
	c.applyGlobalView()
}

// hearProcess takes the answer of a process that was asked at its address.
func (c *Collector) hearProcess(one *call) {
	p := one.process
	if one.Reach == alarm.NotTried {
		return
	}
	p.Asked, p.triedAt, p.Reach, p.Error = true, one.span.to, one.Reach, one.Error
	if one.Reach != alarm.Answered {
		if !one.CertificateEnds.IsZero() {
			p.CertificateEnds = one.CertificateEnds.UnixMilli()
		}
		return
	}
	from := key{one.From.Role, one.From.Region, one.From.Name}
	if named, ok := one.Status.(interface{ GetNode() string }); ok {
		from.name = cmp.Or(named.GetNode(), from.name)
	}
	if from != p.key() {
		if p = c.hearOther(p, from); p == nil {
			return
		}
	}
	p.Reached = true
	switch s := one.Status.(type) {
	case *regionv1.StatusResponse:
		c.hearView(c.region(p.Region), s, one)
	case *globalv1.StatusResponse:
		c.hearGlobal(p, s, one)
	case *routerv1.StatusResponse:
		c.hearRouter(p, s, one.span)
	}
}

// hearOther handles an answer from another process than the one that was asked. It returns that
// process if it now counts as the seed at this address, and else nil.
func (c *Collector) hearOther(asked *Process, from key) *Process {
	if asked.Name == asked.Address {
		return c.nameSeed(from, asked.Address)
	}
	asked.Reach, asked.Error = alarm.NoAnswer, alarm.NodePath(from.region, from.name)+" answers at this address instead"
	if asked.Role == alarm.RoleRegion && fleet.IsShortLived(asked.Name) && !asked.Heard() {
		asked.expire(c.cfg.Now(), gone) // its machines would lead to the other host's apps
	}
	if !asked.Seed || from.role != asked.Role || from.region != asked.Region {
		return nil
	}
	p := c.enter(from)
	p.Address, p.Seed, p.Reach, p.Asked, p.askedIn, p.askedFor = asked.Address, true, alarm.Answered, true, c.round, asked.askedFor
	asked.Seed = false
	return p
}

// anyStatus is what the status messages of all roles have in common.
type anyStatus interface {
	GetVersion() string
	GetAlarms() []string
	GetAlarmKinds() []string
	GetCertificateEndsUnixMs() int64
	GetFacts() *clusterv1.Facts
}

// answered records that a process has answered within a span of time.
func (c *Collector) answered(p *Process, s anyStatus, in span, ready bool, because string) {
	p.Report = alarm.Report{Ready: ready, Because: shorten(because), Version: shorten(s.GetVersion()), Facts: s.GetFacts()}
	if facts := s.GetFacts(); facts != nil {
		p.Report.Alarms, p.Report.ClockAhead = alarm.FindingsOf(facts), in.clockAhead(facts.GetClockUnixMs())
	} else {
		p.Report.Alarms = alarm.ParseFindings(s.GetAlarms(), s.GetAlarmKinds())
	}
	p.CertificateEnds = s.GetCertificateEndsUnixMs()
	if c := s.GetFacts().GetCertificate(); c != nil { // a router with many edges passes on some without their facts
		p.Joined = c.GetIssuingKey() != ""
	}
	p.Answers, p.Asked, p.answeredIn, p.answeredAt = true, true, c.round, in.to
	if p.Role != alarm.RoleEdge {
		p.see(in.to)
	}
}

// shorten cuts a text of a process to the length of a sentence.
func shorten(text string) string {
	const most = 500
	return strings.ToValidUTF8(text[:min(len(text), most)], "")
}

// clockAhead returns by how much a clock that was read within the span is ahead, at least.
func (s span) clockAhead(unixMS int64) time.Duration {
	read := time.UnixMilli(unixMS)
	if read.Before(s.from) {
		return read.Sub(s.from)
	}
	return max(0, read.Sub(s.to))
}

func (c *Collector) hearGlobal(p *Process, s *globalv1.StatusResponse, one *call) {
	c.hearHosts(p, s.GetHosts())
	s.Hosts = nil // the answers of this router include the status
	p.Status, p.Regions = s, one.Regions
	c.answered(p, s, one.span, s.GetServing(), s.GetNotServingBecause())
	if c.globalView == nil || countAlive(s.GetMembers()) > countAlive(c.globalView.GetMembers()) {
		c.globalView = s
	}
	c.instances.seeGateways(s.GetGateways())
	for _, f := range s.GetFollowers() {
		if c.cfg.Narrow {
			break
		}
		router := c.nameSeed(key{alarm.RoleRouter, "", f.GetName()}, f.GetAddress())
		if router.Peers = alarm.Alive; !router.Seed && !router.self {
			router.Address = cmp.Or(f.GetAddress(), router.Address)
		}
		router.see(one.span.to)
		c.instances.see(router.key(), one.span.to, f.GetInstances()...)
	}
	for _, info := range one.Regions {
		if c.directory == nil {
			c.region(info.GetRegion()).hearConfirmation(info.GetConfirmedAgeMs())
		}
	}
}

func countAlive[M interface{ GetState() string }](members []M) (n int) {
	for _, m := range members {
		if m.GetState() == alarm.Alive {
			n++
		}
	}
	return n
}

// applyGlobalView takes the states of the global nodes from the one that hears most of them.
func (c *Collector) applyGlobalView() {
	for _, m := range c.globalView.GetMembers() {
		address := WithHost(m.GetGrpc(), m.GetAddress())
		p := c.nameSeed(key{alarm.RoleGlobal, "", m.GetNode()}, address)
		if p.Peers = m.GetState(); !p.Seed {
			p.Address = cmp.Or(address, p.Address)
		}
		if p.Peers == alarm.Alive {
			p.see(c.cfg.Now())
		}
	}
	for _, name := range c.globalView.GetEvicted() {
		if p := c.processes[key{alarm.RoleGlobal, "", name}]; p != nil && p.expected() && !p.Answers {
			p.leave(c.cfg.Now())
		}
	}
	c.nameLastGlobal()
}

// nameLastGlobal names a seed that has never answered, if only one global node is left that it can
// be. Its address may differ from the one that the node advertises.
func (c *Collector) nameLastGlobal() {
	var unnamed, unplaced []*Process
	for _, p := range c.processes {
		switch {
		case p.Role != alarm.RoleGlobal || p.Answers || !p.expected():
		case p.Name == p.Address:
			unnamed = append(unnamed, p)
		case !p.Seed:
			unplaced = append(unplaced, p)
		}
	}
	if len(unnamed) == 1 && len(unplaced) == 1 {
		c.nameSeed(unplaced[0].key(), unnamed[0].Address)
	}
}

func (c *Collector) hearRouter(p *Process, s *routerv1.StatusResponse, in span) {
	p.Status = s
	c.answered(p, s, in, s.GetReady(), "")
	if p.Report.NoGlobal = s.GetReady() && !IsCurrent(s); !s.GetReady() {
		p.Report.Because = "it has not received the list of regions from a global node yet"
		if IsCurrent(s) {
			p.Report.Because = "the fleet has no region yet; 'firebreak token create --region NAME' adds one"
		}
	}
	p.Report.Alarms = slices.DeleteFunc(p.Report.Alarms, func(a alarm.Finding) bool { return a.Kind == alarm.NodeUnready })
	c.merge(s.GetRoster())
	for _, report := range slices.Backward(s.GetEdgeReports()) { // of edges that share a certificate, one with alarms counts
		if edge := c.hearEdge(p.Name, report); edge != nil {
			c.instances.see(edge.key(), in.to, report.GetInstance())
			edge.Report.ClockAhead += p.Report.ClockAhead // the report compares with the clock of its router
			if facts := s.GetFacts(); p.self || facts == nil {
				edge.see(in.to)
			} else { // by the clock that will also time its goodbye
				edge.seenAt = latest(edge.seenAt, time.UnixMilli(facts.GetClockUnixMs()))
			}
		}
	}
	if p.self || c.directory == nil && c.cfg.Self == nil {
		c.hearDirectory(s)
	}
}

// IsCurrent reports whether a global node confirms a router's list of regions.
func IsCurrent(s *routerv1.StatusResponse) bool {
	return s.GetDirectoryAgeMs() >= 0 && s.GetDirectoryAgeMs() <= coverage.MaxAge.Milliseconds()
}

// hearEdge takes the report of an edge that follows a router. It returns nil if the roster is full.
func (c *Collector) hearEdge(router string, report *routerv1.EdgeReport) *Process {
	k := key{alarm.RoleEdge, "", report.GetName()}
	if c.processes[k] == nil && c.edges >= MaxEdges {
		return nil
	}
	wasPermanent := c.processes[k] != nil && c.processes[k].expected() && !c.processes[k].ShortLived && !c.processes[k].Unseen
	p, now := c.enter(k), c.cfg.Now()
	p.Status, p.Router, p.ShortLived, p.Address = report, router, !report.GetPermanent(), report.GetMetrics()
	if wasPermanent && report.GetFacts() == nil { // a proxy that shares the edge's certificate
		p.ShortLived = false
	}
	c.answered(p, report, span{now, now}, !report.GetNotReady(), "")
	p.Report.ClockAhead = time.Duration(report.GetClockAheadMs()) * time.Millisecond
	p.Report.HomeFallback = report.GetHomeFallback()
	p.Report.Spills = spillsOf(report)
	p.Check = alarm.Check{BrokenFor: time.Duration(report.GetCheckBrokenMs()) * time.Millisecond, Failure: report.GetCheckFailure()}
	if place := report.GetPlace(); place != nil { // a router with many edges passes on some without it
		p.Home = place.GetHome()
	}
	return p
}
