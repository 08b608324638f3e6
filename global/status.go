package global

import (
	"cmp"
	"context"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/release"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/finding"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// status collects the status of this node from its parts.
func (n *Node) status(ctx context.Context, in *globalv1.StatusRequest) *globalv1.StatusResponse {
	state, w := n.serving.current(), n.list.store.Incarnation()
	facts := n.facts.Facts(n.alarms())
	alarms := alarm.FindingsOf(facts)
	out := &globalv1.StatusResponse{
		Fleet: n.cfg.Fleet, Node: string(n.cfg.Node), Boot: w.Boot, Bits: w.Bits,
		Version: n.cfg.Version, Protocol: uint32(release.Newest),
		Serving: state.serving, NotServingBecause: state.because,
		CertificateEndsUnixMs: n.cfg.Identity.NotAfter().UnixMilli(), Facts: facts, Followers: n.followers.list(),
	}
	if n.checkpoints != nil {
		out.Checkpoints = n.checkpoints.Status().Proto()
	}
	peers := n.mesh.Peers()
	out.Evicted = n.evictedNodes(peers)
	if caller, _ := rpc.PeerID(ctx); caller.Role == identity.Router {
		out.Hosts = n.issuer.Hosts(in.GetKnownHosts())
	}
	for _, p := range peers {
		if n.shards.isEvicted(p.Node, p.Boot) && p.State != mesh.Alive {
			continue
		}
		out.Members = append(out.Members, &globalv1.Member{
			Node: string(p.Node), State: p.State.Name(), Connected: n.peers.connected(p.Node),
			Address: p.Address, Grpc: p.Gateway, Version: p.Version, Protocol: p.Protocol,
		})
	}
	out.Lanes = append(out.Lanes, shardStatus(ctx, n.list, 0))
	for _, l := range n.shards.allListed() {
		var rows int
		l.withDirectory(func(c *directory.Core) { rows = c.Rows() })
		out.Lanes = append(out.Lanes, shardStatus(ctx, l.shardStore, rows))
		out.Gateways = append(out.Gateways, l.duplicates()...)
	}
	out.Gateways = out.Gateways[:min(len(out.Gateways), maxDuplicates)]
	out.Alarms, out.AlarmKinds = alarms.Texts(), alarms.Kinds()
	return out
}

// evictedNodes returns the global nodes that were evicted and have not come back, sorted.
func (n *Node) evictedNodes(peers []mesh.Peer) (out []string) {
	evicted := n.shards.evictions()
	delete(evicted, record.Node(n.cfg.Node))
	for _, p := range peers {
		if p.Boot > evicted[p.Node] || p.State == mesh.Alive {
			delete(evicted, p.Node)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(evicted)) {
		out = append(out, string(node))
	}
	return out
}

// If no gateway has reported within unheardGrace after the start, the node raises an
// alarm.
const unheardGrace = 15 * time.Second

// alarms lists the problems that need an operator, as far as this node sees them.
func (n *Node) alarms() (out alarm.Findings) {
	out = slices.Concat(out, finding.OfMesh(n.mesh), n.control.Alarms(), n.shards.unlisted.alarms(time.Now()))
	if n.checkpoints != nil {
		out = append(out, finding.OfCheckpoints(n.checkpoints.Status())...)
	}
	regions, heard := n.shards.allListed(), false
	for _, l := range regions {
		l.withDirectory(func(c *directory.Core) {
			heard = heard || c.EverConfirmed()
			out = append(out, c.Alarms(n.now())...)
		})
	}
	if len(regions) > 0 && !heard && time.Since(n.start) > unheardGrace {
		out.Raise(alarm.GlobalNotListed, alarm.Args{"address": n.Addresses().GRPC})
	}
	for _, l := range n.shards.sorted() {
		if err := l.failure(); err != nil {
			out.Raise(alarm.ShardFailed, alarm.Args{"region": string(l.region), "detail": err.Error()})
		}
	}
	if n.serving.current().alone {
		out.Raise(alarm.GlobalMetNoPeer, nil)
	}
	return append(out, n.rebuildAlarms()...)
}

// rebuildAlarms lists what an operator must do or decide after all global nodes have lost their data.
func (n *Node) rebuildAlarms() (out alarm.Findings) {
	var back []string
	for _, l := range n.shards.allListed() {
		var listed appreport.Generation
		var reported appreport.Region
		l.withDirectory(func(c *directory.Core) {
			listed, _ = c.Generation()
			reported, _ = c.Region()
		})
		if reported.Name != "" {
			back = append(back, string(l.region))
		}
		out = append(out, l.conflicts.alarms(l.region, listed, reported, time.Now())...)
	}
	switch {
	case n.issuer.HasLostKey():
		out.Raise(alarm.IssuingKeyLost, nil)
	case n.issuer.IsRebuilding():
		out.Raise(alarm.RebuildUnfinished, alarm.Args{"regions": cmp.Or(strings.Join(back, ", "), "none"), "address": n.commonAddress()})
	}
	return out
}

// commonAddress returns the gRPC address of a live global node. All choose the same, so that the
// fleet shows their alarms as one.
func (n *Node) commonAddress() string {
	address := n.Addresses().GRPC
	for _, p := range n.mesh.Peers() {
		if p.IsAlive() && p.Gateway != "" {
			address = min(address, p.Gateway)
		}
	}
	return address
}

// alarmsGauge returns a gauge that counts the alarms when it is scraped.
func (n *Node) alarmsGauge() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "firebreak_global_alarms",
		Help: "Active alarms of this global node. 'firebreak status' lists them and how to fix them.",
	}, func() float64 { return float64(len(alarm.FindingsOf(n.facts.Facts(n.alarms())))) })
}

func shardStatus(ctx context.Context, l *shardStore, rows int) *globalv1.LaneStatus {
	if l.runner == nil {
		return &globalv1.LaneStatus{Region: l.shard} // the shard failed to open; there is an alarm for it
	}
	root := l.store.Received().Digest()
	return &globalv1.LaneStatus{
		Region: l.shard, Root: hex.EncodeToString(root[:]), Rows: uint64(rows),
		Gaps: l.runner.Stats().MostBehind(), Withheld: uint64(len(withheld(ctx, l.store))),
	}
}

// withheld lists the records of a shard that were received but are not shown.
func withheld(ctx context.Context, db store.Store) []store.Withheld {
	snap, err := db.Snapshot(ctx)
	if err != nil {
		return nil
	}
	defer func() { _ = snap.Close() }()
	list, err := snap.Withheld()
	if err != nil {
		return nil
	}
	return list
}
