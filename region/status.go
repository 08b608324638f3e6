package region

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet/release"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Status describes this node or another one of its region. On request it adds a short
// status of all nodes.
func (n *Node) Status(ctx context.Context, req *regionv1.StatusRequest) (*regionv1.StatusResponse, error) {
	if req.GetNode() != "" && req.GetNode() != string(n.cfg.Node) {
		return n.statusOf(ctx, record.Node(req.GetNode()))
	}
	out, err := n.status(ctx)
	if err == nil && req.GetNodes() {
		out.Nodes = n.statusOfAll(ctx)
	}
	return out, err
}

func (n *Node) status(ctx context.Context) (*regionv1.StatusResponse, error) {
	w, stats, root := n.db.Incarnation(), n.db.Stats(), n.db.Received().Digest()
	if stats.Err != nil {
		return nil, fmt.Errorf("count rows: %w", stats.Err)
	}
	facts := n.facts.Facts(n.alarms(stats))
	alarms := trouble.AlarmsOf(facts)
	out := &regionv1.StatusResponse{
		Fleet: n.cfg.Fleet, Region: string(n.cfg.Region), Node: string(n.cfg.Node),
		Boot: w.Boot, Bits: w.Bits,
		Generation: &clusterv1.Generation{Number: n.cfg.Generation.Number, Bits: n.cfg.Generation.Bits},
		Version:    n.cfg.Version, Protocol: uint32(release.Newest), Locality: n.cfg.Locality,
		Fit: n.fitness.isFit(), UnfitBecause: n.fitness.unfitReason(),
		Members:  n.memberList(ctx),
		Machines: uint64(n.hub.Claims()), Withheld: uint64(stats.Withheld),
		Root: hex.EncodeToString(root[:]), Alarms: alarms.Texts(), AlarmKinds: alarms.Kinds(), Gateway: n.cfg.Gateway, Facts: facts,
		CertificateEndsUnixMs: n.cfg.Identity.NotAfter().UnixMilli(),
		Changes:               n.changes.Load(), Contested: uint64(n.hub.Contested()), ClockApartMs: n.clock.Offset().Milliseconds(),
		DatabaseBytes: n.db.FileBytes(), DiskFreeBytes: facts.GetDisk().GetFreeBytes(), StartedUnixMs: n.started.UnixMilli(), Grpc: n.grpcAddress(),
	}
	out.OwnMachines = proto.Uint64(uint64(n.hub.ClaimsOf(n.cfg.Node)))
	for _, rows := range stats.Rows {
		out.Rows += uint64(rows)
	}
	for _, w := range n.hub.Workers() {
		if w.Draining() {
			out.Draining = append(out.Draining, string(w.Worker))
		}
	}
	out.Gaps = n.changesetsBehind()
	out.PropagationP50Ms, out.PropagationP99Ms = n.probes.percentiles(minSamples)
	if n.reporter != nil {
		out.Reporter = n.reporter.Active()
	}
	out.Listed, out.PutAside = n.unconfirmed.daemonHasListed(), n.reseeds.keptGeneration()
	if n.checkpoints != nil {
		out.Checkpoints = n.checkpoints.Status().Proto()
	}
	return out, ctx.Err()
}

// memberList lists the other nodes of the region, except those that were evicted and
// have not come back.
func (n *Node) memberList(ctx context.Context) []*regionv1.Member {
	behind := n.runner.Stats().Behind
	peers := n.mesh.Peers()
	names := make([]record.Node, len(peers))
	for i, p := range peers {
		names[i] = p.Node
	}
	evicted, err := n.evictedBoots(ctx, names)
	if err != nil {
		n.log.Warn("the list of members may have evicted ones", "err", err)
	}
	connected := n.members.connectedPeers()
	var out []*regionv1.Member
	for _, p := range peers {
		if at, gone := evicted[p.Node]; gone && p.Boot <= at && !p.IsAlive() {
			continue
		}
		age := n.members.stateAge(p)
		out = append(out, &regionv1.Member{
			Node: string(p.Node), State: memberState(p.State, age), Connected: connected[p.Node],
			Address: p.Address, Boot: p.Boot, Bits: p.Bits, Behind: behind[p.Node], Gateway: p.Gateway,
			StateAgeMs: age.Milliseconds(), Version: p.Version, Protocol: p.Protocol,
		})
	}
	known, err := n.knownNodes(ctx)
	if err != nil {
		n.log.Warn("the list of members may lack dead ones", "err", err)
	}
	return append(out, n.membersKnownByRows(known, names)...)
}

// membersKnownByRows lists the nodes that this one knows only by their rows: they have
// been down since before it started.
func (n *Node) membersKnownByRows(known, met []record.Node) (out []*regionv1.Member) {
	gateways := map[record.Node]string{}
	for _, w := range n.hub.Workers() {
		gateways[record.Node(w.Worker)] = w.Gateway
	}
	state := stateName(mesh.Dead)
	if time.Since(n.started) < meetingGrace {
		state = stateName(mesh.Suspected) // it may not have been met yet
	}
	for _, node := range known {
		if !slices.Contains(met, node) {
			out = append(out, &regionv1.Member{Node: string(node), State: state, Gateway: gateways[node]})
		}
	}
	return out
}

// A node that announced a restart counts as stopped after restartLimit.
const restartLimit = time.Minute

func memberState(s mesh.State, age time.Duration) string {
	if s == mesh.Restarting && age > restartLimit {
		return "stopped"
	}
	return stateName(s)
}

func stateName(s mesh.State) string {
	switch s {
	case mesh.Alive:
		return "alive"
	case mesh.Suspected:
		return "suspected"
	case mesh.Dead:
		return "dead"
	case mesh.Restarting:
		return "restarting"
	case mesh.Draining:
		return "draining"
	}
	return "unknown"
}

// lacksGateway reports whether global nodes are configured but this region has no
// gateway that reports to them.
func (n *Node) lacksGateway() bool {
	return len(n.cfg.Globals) > 0 && !n.cfg.Gateway && n.reseeds.missedGeneration().Number == 0 &&
		!slices.ContainsFunc(n.mesh.Peers(), func(p mesh.Peer) bool { return p.Gateway != "" })
}
