// Package ownstatus describes the router itself: its copy of the directory, its clients and its
// alarms. It asks no other process, so it works while everything else is down.
//
// The package also has the gauges that are computed when Prometheus reads them. They show the same
// status, and the alarms and edges of the last snapshot of the fleet.
package ownstatus

import (
	"errors"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	"github.com/firebreak-dev/firebreak/internal/fleet/release"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/facts"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/directorycopy"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
	"github.com/firebreak-dev/firebreak/router/watch/transit"
)

// maxRequestBytes limits the request counts in a status.
const maxRequestBytes = 1 << 20

// Config configures a Describer. All fields but Version are required.
type Config struct {
	Fleet       string
	Node        fleet.Worker // name of this router
	Version     string
	Identity    *identity.Source
	Directory   *directorycopy.Copy
	Facts       *facts.Monitor
	Transit     *transit.Meter
	Watches     func() int                    // returns the number of clients' watches
	EdgeReports func() []*routerv1.EdgeReport // of the edges that follow this router
	Alarms      func() alarm.Findings         // of the router's parts; Facts adds those of the host
	Warnings    func() alarm.Findings

	// Requests returns what the edges that follow this router have counted in some regions.
	Requests func([]fleet.Region) []requestcount.App

	// Only the gauges use these.
	Contested    func() int                 // returns the number of machines that run in several regions
	CanaryCounts func() (ready, raised int) // proxies that can be canaries, and waits that are alarms
	LastSnapshot func() *overview.Snapshot  // returns nil before the first snapshot of the fleet
}

// Describer describes one router. Safe for concurrent use.
type Describer struct{ cfg Config }

// NewDescriber returns a Describer.
func NewDescriber(cfg Config) *Describer { return &Describer{cfg: cfg} }

// Register registers the gauges of the router, of the edges and of their requests.
func (d *Describer) Register(reg prometheus.Registerer) error {
	if err := reg.Register(gauges{d}); err != nil {
		return err
	}
	return errors.Join(reg.Register(edgeGauges{d.cfg.LastSnapshot}), reg.Register(requestGauges{d.cfg.LastSnapshot}))
}

// Status describes this router. It needs no other process.
func (d *Describer) Status() *routerv1.StatusResponse {
	here, ever := d.cfg.Directory.Age()
	resp := &routerv1.StatusResponse{
		Fleet: d.cfg.Fleet, Node: string(d.cfg.Node), Version: d.cfg.Version, Protocol: uint32(release.Newest), Ready: d.cfg.Directory.NotReady() == nil,
		GlobalNode: d.cfg.Directory.Following(), DirectoryAgeMs: directorycopy.AgeMS(here), FromLastGood: here < 0 && ever >= 0,
		Regions: d.cfg.Directory.RegionInfos(), Watches: uint64(d.cfg.Watches()),
		CertificateEndsUnixMs: d.cfg.Identity.NotAfter().UnixMilli(), EdgeReports: d.cfg.EdgeReports(),
	}
	for _, r := range resp.Regions {
		resp.Edges += r.GetApps()
		r.Transit = d.cfg.Transit.Summary(fleet.Region(r.GetRegion()), time.Now())
	}
	resp.RequestCounts = requestcount.ProtoWithin(d.cfg.Requests(d.cfg.Directory.Names()), maxRequestBytes)
	resp.Facts = d.cfg.Facts.Facts(d.cfg.Alarms())
	resp.Facts.Warnings = d.cfg.Warnings().Proto()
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
