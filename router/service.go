package router

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/reduce"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/release"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/control"
	"github.com/firebreak-dev/firebreak/internal/serve/facts"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/merged"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
)

// service implements the router's gRPC API. Safe for concurrent use.
type service struct {
	routerv1.UnimplementedRouterServiceServer

	// Set by New, then constant.
	cfg       Config
	control   *control.Control
	directory *directoryCopy
	regions   *regions
	hub       *hub.Hub
	start     time.Time // zero of the hub's monotonic clock
	metrics   *metrics
	facts     *facts.Monitor
	monitor   *monitor

	statements *reduce.Engine // runs merged and reduce statements
	fetcher    *merged.Fetcher

	reports   edgeReports
	appList   sharedAppList
	contests  contestFinder
	decisions routeDecisions
}

// ListRegions returns the regions of the directory.
func (s *service) ListRegions(context.Context, *routerv1.ListRegionsRequest) (*routerv1.ListRegionsResponse, error) {
	if len(s.directory.names()) == 0 {
		return nil, errNoRegion
	}
	return &routerv1.ListRegionsResponse{Regions: s.regionInfos()}, nil
}

func (s *service) regionInfos() []*routerv1.RegionInfo {
	var out []*routerv1.RegionInfo
	for _, name := range s.directory.names() {
		rec, apps := s.directory.record(name)
		st, ok := s.directory.appStatus(name, "")
		if !ok {
			continue
		}
		info := &routerv1.RegionInfo{Region: string(name), Locality: rec.Locality, Apps: uint64(apps), Coverage: st.Part.Proto(), Held: uint64(s.directory.brakedApps(name)), Draining: st.Draining}
		info.HomeOnly = st.HomeOnly
		for _, g := range rec.Gateways {
			info.Gateways = append(info.Gateways, g.Address)
		}
		out = append(out, info)
	}
	return out
}

// Status describes this router. Other routers also get its roster.
func (s *service) Status(ctx context.Context, _ *routerv1.StatusRequest) (*routerv1.StatusResponse, error) {
	resp := s.status()
	resp.EdgeReports = shortened(resp.GetEdgeReports())
	if caller, _ := rpc.PeerID(ctx); caller.Role == identity.Router {
		resp.Roster = s.monitor.collector.Shared()
	}
	return resp, nil
}

// status describes this router. It needs no other process.
func (s *service) status() *routerv1.StatusResponse {
	here, ever := s.directory.age()
	resp := &routerv1.StatusResponse{
		Fleet: s.cfg.Fleet, Node: string(s.cfg.Node), Version: s.cfg.Version, Protocol: uint32(release.Newest), Ready: s.notReady() == nil,
		GlobalNode: s.directory.following(), DirectoryAgeMs: milliseconds(here), FromLastGood: here < 0 && ever >= 0,
		Regions: s.regionInfos(), Watches: uint64(len(s.hub.Clients())),
		CertificateEndsUnixMs: s.cfg.Identity.NotAfter().UnixMilli(), EdgeReports: s.reports.list(),
	}
	for _, r := range resp.Regions {
		resp.Edges += r.GetApps()
		r.Transit = s.regions.transit.Summary(fleet.Region(r.GetRegion()), time.Now())
	}
	resp.Facts = s.facts.Facts(slices.Concat(s.control.Alarms(), s.directoryAlarms(), s.contests.alarms(s.regions), s.holdAlarms(), s.appLimitAlarms()))
	resp.Facts.Callers = withoutRenewed(resp.Facts.Callers, resp.EdgeReports)
	alarms := alarm.FindingsOf(resp.Facts)
	resp.Alarms, resp.AlarmKinds = alarms.Texts(), alarms.Kinds()
	return resp
}

// withoutRenewed drops the clients that report a later certificate than the one with which they
// connected. A watch keeps its connection over a renewal.
func withoutRenewed(callers []*clusterv1.Caller, reports []*routerv1.EdgeReport) []*clusterv1.Caller {
	return slices.DeleteFunc(callers, func(c *clusterv1.Caller) bool {
		return c.GetRole() == identity.Client.String() && slices.ContainsFunc(reports, func(r *routerv1.EdgeReport) bool {
			return r.GetName() == c.GetName() && r.GetCertificateEndsUnixMs() > c.GetNotAfterUnixMs()
		})
	})
}

// Fleet describes every process of the fleet and lists the alarms.
func (s *service) Fleet(ctx context.Context, req *routerv1.FleetRequest) (*routerv1.FleetResponse, error) {
	recent := time.Now().Add(-roundEvery).UnixMilli()
	p, err := s.monitor.await(ctx, func(p *overview.Snapshot) bool { return p.AllNodes && p.Fleet.AtMS > recent }, 0)
	if err != nil {
		return nil, err
	}
	resp := p.Fleet.Proto(req)
	for _, one := range resp.GetProcesses() {
		if router := one.GetRouterStatus(); router != nil {
			router.EdgeReports = shortened(router.GetEdgeReports())
		}
	}
	return resp, nil
}

// directoryAlarms returns alarms about regions and apps that this router knows but the
// global node it follows does not.
func (s *service) directoryAlarms() (alarms alarm.Findings) {
	unlisted := s.directory.unlistedRegions()
	for _, region := range slices.Sorted(maps.Keys(unlisted)) {
		alarms.Raise(alarm.GlobalLacksRegion, alarm.Args{"region": string(region), "generation": unlisted[region].String()})
	}
	if n := s.directory.missingApps(); n > 0 && len(unlisted) == 0 {
		alarms.Raise(alarm.GlobalLacksApps, alarm.Args{"count": strconv.Itoa(n)})
	}
	return alarms
}

// notReady returns why the router cannot answer anything, or nil.
func (s *service) notReady() error {
	if len(s.directory.names()) == 0 {
		return errors.New(NoRegion)
	}
	return nil
}
