package clientwatch

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/order"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routewire"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
)

const (
	maxEdgeAlarms   = 16
	maxAlarmArgs    = 8
	maxAlarmBytes   = 1 << 10
	maxNameBytes    = 256
	maxVersionBytes = 64
	maxWordBytes    = 64 // of the name of an app, region or host
	maxPlaceNames   = 128
	maxExposedApps  = 20
)

// edgeKinds are the kinds of alarms that a client may report. With other kinds it could
// raise the alerts of regions.
var edgeKinds = []alarm.Kind{alarm.Template, alarm.XDS, alarm.Route, alarm.Certificate, alarm.BadCertificate, alarm.Chain, alarm.Unserved, alarm.HTTPS, alarm.Settings, alarm.Edit, alarm.Drained}

// edgeReports has what each connected client last said of itself. Safe for concurrent use.
type edgeReports struct {
	mu      sync.Mutex
	reports map[*clientWatch]*routerv1.EdgeReport
}

// set stores the report of a connection.
func (e *edgeReports) set(w *clientWatch, r *routerv1.EdgeReport) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.reports == nil {
		e.reports = map[*clientWatch]*routerv1.EdgeReport{}
	}
	e.reports[w] = r
}

// remove ends a connection. It returns its report if no other connection has its name.
func (e *edgeReports) remove(w *clientWatch) *routerv1.EdgeReport {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := e.reports[w]
	delete(e.reports, w)
	for _, other := range e.reports {
		if other.GetName() == r.GetName() {
			return nil
		}
	}
	return r
}

// list returns the reports, first those that have an alarm. It adds the state of the proxies' checks.
func (e *edgeReports) list(proxies []hub.Proxy, now time.Duration) []*routerv1.EdgeReport {
	e.mu.Lock()
	out := slices.Collect(maps.Values(e.reports))
	e.mu.Unlock()
	addBrokenChecks(out, proxies, now)
	quiet := func(r *routerv1.EdgeReport) int {
		switch {
		case r.GetNotReady() || len(r.GetAlarms()) > 0 || r.GetCheckBrokenMs() > 0:
			return 0
		case r.GetHomeFallback() != "" || len(r.GetClosedPaths())+len(r.GetSpills())+len(r.GetFacts().GetWarnings()) > 0:
			return 1
		}
		return 2
	}
	slices.SortFunc(out, func(a, b *routerv1.EdgeReport) int {
		return cmp.Or(quiet(a)-quiet(b), cmp.Compare(a.GetName(), b.GetName()))
	})
	return out
}

// addBrokenChecks replaces the report of each proxy whose check is broken by a copy that says so.
func addBrokenChecks(reports []*routerv1.EdgeReport, proxies []hub.Proxy, now time.Duration) {
	broken := map[string]hub.Proxy{}
	for _, p := range proxies {
		if p.IsBroken() && now-p.BrokenSince >= patience.Alarm {
			broken[p.Name] = p
		}
	}
	for i, r := range reports {
		if p, ok := broken[r.GetName()]; ok {
			reports[i] = proto.CloneOf(r)
			reports[i].CheckBrokenMs = (now - p.BrokenSince).Milliseconds()
			reports[i].CheckFailure = p.State.GetFailure()
		}
	}
}

// boundedReport returns a client's report within the limits, under the name in the client's
// certificate.
func boundedReport(ctx context.Context, r *routerv1.EdgeReport) *routerv1.EdgeReport {
	id, _ := rpc.PeerID(ctx)
	out := &routerv1.EdgeReport{
		Name: id.Name, Version: printable.Clip(r.GetVersion(), maxVersionBytes), CertificateEndsUnixMs: r.GetCertificateEndsUnixMs(),
		NotReady: r.GetNotReady(), Permanent: r.GetPermanent(), MapAgeMs: max(0, r.GetMapAgeMs()), Metrics: printable.Clip(r.GetMetrics(), maxNameBytes),
	}
	out.Place = boundedPlace(r.GetPlace())
	out.HomeFallback = printable.Clip(r.GetHomeFallback(), maxWordBytes)
	out.ExposedCount = r.GetExposedCount()
	out.ExposedApps = boundedNames(r.GetExposedApps(), maxExposedApps)
	for _, s := range r.GetSpills()[:min(len(r.GetSpills()), endpoint.MaxSpills)] {
		out.Spills = append(out.Spills, boundedSpill(s))
	}
	out.ProbeFindings, out.ProbeFindingCount = boundedFindings(r)
	out.ClosedPaths = boundedPaths(r.GetClosedPaths())
	out.OpenRegions = boundedNames(r.GetOpenRegions(), maxClosedPaths)
	out.LaterOrders = boundedOrders(r.GetLaterOrders())
	if from, ok := peer.FromContext(ctx); ok {
		out.Metrics = health.WithHost(out.Metrics, from.Addr.String())
	}
	alarms := boundedAlarms(alarm.ParseFindings(r.GetAlarms(), r.GetAlarmKinds()))
	if facts := r.GetFacts(); facts != nil {
		out.Facts, out.ClockAheadMs = boundedFacts(facts), facts.GetClockUnixMs()-time.Now().UnixMilli()
		alarms = alarm.FindingsOf(out.Facts)
		if facts.GetCertificate().GetIssuingKey() != "" { // other edges may share a certificate
			out.Instance = &clusterv1.Instance{Address: rpc.PeerIP(ctx), StartedUnixMs: facts.GetStartedUnixMs()}
		}
	}
	out.Alarms, out.AlarmKinds = alarms.Texts(), alarms.Kinds()
	return out
}

// boundedNames returns a copy of the first names of apps, regions or hosts. An empty list stays distinct from nil.
func boundedNames(names []string, limit int) []string {
	names = slices.Clone(names[:min(len(names), limit)])
	for i, name := range names {
		names[i] = printable.Clip(name, maxWordBytes)
	}
	return names
}

// boundedOrders returns a client's orders within the limits. It drops versions that no clock gives, because
// new orders must outrank them.
func boundedOrders(all []*routerv1.RegionInfo) (out []*routerv1.RegionInfo) {
	const maxRegions, maxVersion = 64, 1 << 53
	for _, info := range all[:min(len(all), maxRegions)] {
		if orders := order.Of(info); orders.Latest() <= maxVersion {
			out = append(out, orders.Info(printable.Clip(info.GetRegion(), maxWordBytes)))
		}
	}
	return out
}

// boundedSpill returns a spill within the limits.
func boundedSpill(s *routerv1.Spill) *routerv1.Spill {
	out := &routerv1.Spill{
		App: printable.Clip(s.GetApp(), maxWordBytes), Percent: min(s.GetPercent(), 100),
		Withdrawn: s.GetWithdrawn(), Failing: s.GetFailing(), Moved: s.GetMoved(),
	}
	for _, to := range s.GetTo()[:min(len(s.GetTo()), endpoint.MaxSpillRegions)] {
		out.To = append(out.To, &routerv1.SpillShare{Region: printable.Clip(to.GetRegion(), maxWordBytes), Percent: min(to.GetPercent(), 100)})
	}
	return out
}

// boundedPlace returns a client's place within the limits.
func boundedPlace(reported *routerv1.Place) *routerv1.Place {
	if reported == nil {
		return nil
	}
	p := endpoint.PlaceOf(reported)
	p.Home = printable.Clip(p.Home, maxWordBytes)
	p.Locality = printable.Clip(p.Locality, maxNameBytes)
	p.Failover = boundedNames(p.Failover, maxPlaceNames)
	p.Hosts = boundedNames(p.Hosts, maxPlaceNames)
	p.PrivateNetworks = p.PrivateNetworks[:min(len(p.PrivateNetworks), maxPlaceNames)]
	return p.Proto()
}

// boundedFacts returns those facts that an edge has, within the limits.
func boundedFacts(f *clusterv1.Facts) *clusterv1.Facts {
	out := &clusterv1.Facts{
		ClockUnixMs: f.GetClockUnixMs(), StartedUnixMs: f.GetStartedUnixMs(), Crashes: f.GetCrashes(),
		Alarms: boundedAlarms(alarm.FindingsFromProto(f.GetAlarms()[:min(len(f.GetAlarms()), maxEdgeAlarms)])).Proto(),
	}
	out.Warnings = boundedAlarms(alarm.WarningsFromProto(f.GetWarnings())).Proto()
	out.RouteSettings = routewire.SettingsWithin(f.GetRouteSettings(), routewire.MaxSettingsBytes)
	if d := f.GetDisk(); d != nil {
		out.Disk = &clusterv1.Disk{
			Path: printable.Clip(d.GetPath(), maxNameBytes), FreeBytes: d.FreeBytes, NeededBytes: d.GetNeededBytes(),
			WriteError: printable.Clip(d.GetWriteError(), maxAlarmBytes), FsyncMs: d.GetFsyncMs(),
		}
	}
	if c := f.GetCertificate(); c != nil {
		out.Certificate = &clusterv1.Certificate{
			File: printable.Clip(c.GetFile(), maxNameBytes), NotBeforeUnixMs: c.GetNotBeforeUnixMs(), NotAfterUnixMs: c.GetNotAfterUnixMs(), NoticeUnixMs: c.GetNoticeUnixMs(),
			Issuer: printable.Clip(c.GetIssuer(), maxNameBytes), IssuerFile: printable.Clip(c.GetIssuerFile(), maxNameBytes),
			Unusable: printable.Clip(c.GetUnusable(), maxAlarmBytes), LacksHost: printable.Clip(c.GetLacksHost(), maxNameBytes),
			FollowsRevocations: c.GetFollowsRevocations(), RenewsUnixMs: c.GetRenewsUnixMs(), RenewError: printable.Clip(c.GetRenewError(), maxAlarmBytes),
			Authority: printable.Clip(c.GetAuthority(), maxNameBytes), IssuingKey: printable.Clip(c.GetIssuingKey(), maxNameBytes),
		}
		for _, a := range c.GetAuthorities()[:min(len(c.GetAuthorities()), identity.MaxAuthorities)] {
			out.Certificate.Authorities = append(out.Certificate.Authorities, printable.Clip(a, 2*identity.FingerprintBytes))
		}
	}
	return out
}

// boundedAlarms returns a client's alarms within the limits. One of a kind that no edge has keeps
// only its text.
func boundedAlarms(all alarm.Findings) (out alarm.Findings) {
	for _, a := range all[:min(len(all), maxEdgeAlarms)] {
		switch {
		case !slices.Contains(edgeKinds, a.Kind):
			out.Add(alarm.Other, printable.Clip(a.Text, maxAlarmBytes))
		case a.Cause == "" || len(a.Args) > maxAlarmArgs:
			out.Add(a.Kind, printable.Clip(a.Text, maxAlarmBytes))
		default:
			args := alarm.Args{}
			for name, value := range a.Args {
				args[printable.Clip(name, maxVersionBytes)] = printable.Clip(value, maxAlarmBytes)
			}
			out.Raise(a.Cause, args)
		}
	}
	return out
}
