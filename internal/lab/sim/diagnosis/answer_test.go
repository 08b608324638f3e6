package diagnosis

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
)

const day = 24 * time.Hour

// reach returns what the observer finds at the address of a process.
func (w *world) reach(p *process) alarm.Reach {
	switch {
	case p.hostDead || p.noTCP || p.firewalled:
		return alarm.NoAnswer
	case !p.running:
		return alarm.Closed
	case p.expired || w.observer.expired:
		return alarm.Denied
	}
	return alarm.Answered
}

// ask is health.Config.Ask.
func (w *world) ask(_ context.Context, t health.Target, r health.Request) health.Answer {
	p := w.all[slices.IndexFunc(w.all, func(p *process) bool { return p.address == t.Address })]
	a := health.Answer{Reach: w.reach(p), From: health.Target{Role: p.role, Region: p.region, Name: p.name}}
	switch {
	case a.Reach == alarm.Denied && p.expired:
		a.CertificateEnds = w.certificateEnds(p)
	case a.Reach != alarm.Answered || r == health.Handshake:
	case p.mute:
		a.Reach = alarm.NoAnswer
	case p.role == alarm.RoleRegion:
		a.Status = w.nodeStatus(p, true, r == health.WithPeers)
	case p.role == alarm.RoleGlobal:
		a.Status = w.globalStatus(p)
	default:
		a.Status = w.routerStatus(p)
	}
	return a
}

// askRegion is health.Config.AskRegion: a gateway that is ready answers, or else any.
func (w *world) askRegion(_ context.Context, region string, withPeers bool) (*regionv1.StatusResponse, coverage.Part) {
	gateways := w.pick(func(p *process) bool {
		return p.region == region && p.gateway && !p.mute && w.reach(p) == alarm.Answered
	})
	if len(gateways) == 0 {
		return nil, coverage.Part{State: coverage.Unreachable}
	}
	s := w.nodeStatus(gateways[max(0, slices.IndexFunc(gateways, w.isReady))], true, withPeers)
	return s, health.CoverageOf(s, w.now)
}

func (w *world) certificateEnds(p *process) time.Time {
	if !p.expiresAt.IsZero() {
		return p.expiresAt
	}
	return p.started.Add(90 * day)
}

func (w *world) facts(p *process) *clusterv1.Facts {
	ends := w.certificateEnds(p)
	f := &clusterv1.Facts{
		ClockUnixMs: w.now.Add(p.clockAhead).UnixMilli(), StartedUnixMs: p.started.Add(p.clockAhead).UnixMilli(), Crashes: w.recent(p.crashes), Alarms: p.alarms.Proto(),
		Disk:        &clusterv1.Disk{Path: "/data", FreeBytes: proto.Uint64(1e9), NeededBytes: 1e7},
		Certificate: &clusterv1.Certificate{File: p.name + ".pem", NotAfterUnixMs: ends.UnixMilli(), NoticeUnixMs: ends.Add(-14 * day).UnixMilli()},
	}
	if p.diskLow {
		f.Disk.FreeBytes = proto.Uint64(1e6)
	}
	if p.diskFull {
		f.Disk.WriteError = "no space left on device"
	}
	if p.slowDisk {
		f.Disk.FsyncMs = 8000
	}
	if p.unusable {
		f.Certificate.Unusable = "the key does not match"
	}
	if p.lacksAddress {
		f.Certificate.LacksHost = p.name
	}
	if w.callerExpires && p.role != alarm.RoleEdge {
		f.Callers = []*clusterv1.Caller{{Role: "client", Name: "prometheus", NotAfterUnixMs: p.started.Add(day).UnixMilli()}}
	}
	if p.isNode() {
		heard, _ := w.heard(p)
		f.Gossip = &clusterv1.Gossip{Address: p.address, Heard: uint32(heard), Deaths: map[string]uint32{}}
		for peer, times := range p.deaths {
			f.Gossip.Deaths[peer.name] = w.recent(times)
		}
	}
	return f
}

func (w *world) nodeStatus(p *process, withMembers, withPeers bool) *regionv1.StatusResponse {
	s := &regionv1.StatusResponse{
		Region: p.region, Node: p.name, Bits: uint64(p.started.Unix()), Fit: w.isReady(p), Gateway: p.gateway, Grpc: p.address,
		CertificateEndsUnixMs: w.certificateEnds(p).UnixMilli(), Facts: w.facts(p),
	}
	for _, o := range w.peers(p) {
		if !withMembers {
			break
		}
		m := &regionv1.Member{Node: o.name, State: w.stateOf(p, o)}
		if o.gateway {
			m.Gateway = o.address
		}
		if s.Members = append(s.Members, m); withPeers && m.State == alarm.Alive && !o.mute {
			s.Nodes = append(s.Nodes, w.nodeStatus(o, false, false))
		}
	}
	return s
}

func (w *world) globalStatus(p *process) *globalv1.StatusResponse {
	s := &globalv1.StatusResponse{Node: p.name, Serving: w.isReady(p), CertificateEndsUnixMs: w.certificateEnds(p).UnixMilli(), Facts: w.facts(p)}
	for _, o := range w.all {
		switch {
		case o.role == alarm.RoleRouter && o.follows == p:
			s.Followers = append(s.Followers, &globalv1.Follower{Name: o.name, Address: o.address})
		case o.role != alarm.RoleGlobal || o == p:
		case o.takenOut:
			s.Evicted = append(s.Evicted, o.name)
		default:
			s.Members = append(s.Members, &globalv1.Member{Node: o.name, State: w.stateOf(p, o), Grpc: o.address})
		}
	}
	return s
}

func (w *world) routerStatus(p *process) *routerv1.StatusResponse {
	s := &routerv1.StatusResponse{Node: p.name, Ready: true, DirectoryAgeMs: -1, CertificateEndsUnixMs: w.certificateEnds(p).UnixMilli(), Facts: w.facts(p)}
	if !p.followedAt.IsZero() {
		s.DirectoryAgeMs = w.now.Sub(p.followedAt).Milliseconds()
	}
	for _, region := range w.regions {
		at := w.reportedAt[region]
		if !p.followedAt.IsZero() && p.followedAt.Before(at) {
			at = p.followedAt
		}
		part := coverage.Part{State: coverage.Pruned, AsOf: at}
		if age := w.now.Sub(at); age > coverage.MaxAge || p.followedAt.IsZero() {
			part = coverage.Part{State: coverage.PrunedStale, Age: age}
		}
		info := &routerv1.RegionInfo{Region: region, Coverage: part.Proto()}
		for _, g := range w.pick(func(o *process) bool { return o.region == region && o.gateway }) {
			info.Gateways = append(info.Gateways, g.address)
		}
		s.Regions = append(s.Regions, info)
	}
	for _, e := range w.pick(func(e *process) bool { return e.role == alarm.RoleEdge && e.follows == p }) {
		s.EdgeReports = append(s.EdgeReports, w.edgeReport(e))
	}
	return s
}

func (w *world) edgeReport(e *process) *routerv1.EdgeReport {
	return &routerv1.EdgeReport{
		Name: e.name, Permanent: !e.shortLived, NotReady: e.notReady, CertificateEndsUnixMs: w.certificateEnds(e).UnixMilli(),
		Facts: w.facts(e), ClockAheadMs: (e.clockAhead - e.follows.clockAhead).Milliseconds(),
	}
}
