package region

import (
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/release"
	"github.com/firebreak-dev/firebreak/internal/serve/finding"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/api/status"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/lagprobe"
)

// assembleStatus creates the service that describes the node. Build it after all parts that
// describe and alarms read: a scrape may call them as soon as the gauges are registered.
func (n *Node) assembleStatus(peers *status.Peers) error {
	cfg := n.cfg
	n.status = status.New(status.Config{
		Constant: &regionv1.StatusResponse{
			Fleet: cfg.Fleet, Region: string(cfg.Region), Node: string(cfg.Node), Locality: cfg.Locality,
			Generation: &clusterv1.Generation{Number: n.generation.Number, Bits: n.generation.Bits},
			Version:    cfg.Version, Protocol: uint32(release.Newest),
			Grpc: n.grpcAddress(), StartedUnixMs: n.started.UnixMilli(),
		},
		DB: n.db, Index: n.hub, Facts: n.facts, Peers: peers, CatchUp: n.readiness.CatchUp,
		Describe: n.describe, Members: n.members.List, Alarms: n.alarms, BulkRemoved: n.bulkRemovals.Ended,
		ShortApps: n.recorder.ShortApps, TryGlobals: n.tryGlobals,
	})
	apps := status.AppGauges{Active: func() bool { return n.gateway.Load() && n.readiness.IsFit() }, Counts: n.hub.HealthByApp}
	if err := errors.Join(cfg.Registry.Register(n.status), cfg.Registry.Register(apps)); err != nil {
		return fmt.Errorf("metrics: %w", err)
	}
	return nil
}

// describe collects the fields of a status from the parts.
func (n *Node) describe(out *regionv1.StatusResponse) {
	out.Fit, out.UnfitBecause = n.readiness.IsFit(), n.readiness.UnfitReason()
	out.Gateway = n.gateway.Load()
	out.CertificateEndsUnixMs = n.cfg.Identity.NotAfter().UnixMilli()
	out.ClockApartMs = n.clock.Offset().Milliseconds()
	out.Gaps = n.runner.Stats().MostBehind()
	out.PropagationP50Ms, out.PropagationP99Ms = n.probes.Percentiles(lagprobe.MinSamples)
	out.Listed = n.reconciliation.DaemonHasListed()
	out.SourceNotes = n.daemons.Notes()
	out.Newcomer = n.newcomer.Is()
	out.StartedOver = n.recovery.StartedOver()
	out.PutAside = n.reseeder.KeptGeneration()
	if r := n.reporter.Load(); r != nil {
		out.Reporter = r.Active()
	}
	if n.checkpoints != nil {
		out.Checkpoints = n.checkpoints.Status().Proto()
	}
}

// alarms collects the problems that need an operator, in the order in which status shows them.
func (n *Node) alarms(stats sqlite.Stats) alarm.Findings {
	out := status.StoreAlarms(n.cfg.Region, stats, n.readiness.Withheld())
	if n.checkpoints != nil {
		out = append(out, finding.OfCheckpoints(n.checkpoints.Status())...)
	}
	return slices.Concat(
		out, n.clock.Alarms(), finding.OfMesh(n.mesh), n.control.Alarms(), n.schemaFiles.Alarms(),
		n.reseeder.Alarms(), n.recovery.Alarms(), n.regionAlarms(), n.stormAlarms(),
		n.reconciliation.Alarms(), n.outages.Alarms(), n.bulkRemovals.Alarms(), n.handovers.Alarms(), n.daemons.Alarms(),
		n.replicaState.Alarms(),
	)
}

// regionAlarms returns the alarms about the node's peers and the region's reports.
func (n *Node) regionAlarms() (out alarm.Findings) {
	region, missed := string(n.cfg.Region), n.reseeder.Missed()
	isGateway := func(p mesh.Peer) bool {
		return p.Gateway != "" && (p.IsAlive() || !fleet.IsShortLived(fleet.Worker(p.Node)))
	}
	globals := n.cfg.LearnedGlobals.Or(n.cfg.Globals).Current()
	canServe := n.cfg.Gateway || n.workerRow.standby
	if len(globals) > 0 && !canServe && !missed && !slices.ContainsFunc(n.mesh.Peers(), isGateway) {
		out.Raise(alarm.NoGateway, alarm.Args{"region": region})
	}
	if n.runner.Waits() {
		out.Raise(alarm.EmptyDiskAlone, nil)
	}
	if missed {
		return out // the region has gone on without this node, which explains the rest
	}
	if gone := n.readiness.MissingNode(); gone != "" {
		out.Raise(alarm.RowsMissed, alarm.Args{"region": region, "worker": gone})
	}
	if r := n.reporter.Load(); r != nil && n.gateway.Load() {
		out = append(out, r.Alarms()...)
	}
	return out
}
