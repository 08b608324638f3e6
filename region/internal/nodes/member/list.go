package member

import (
	"context"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/api/machinequery"
)

// List lists the other nodes of the region, except those that were evicted and
// have not come back.
func (t *Tracker) List(ctx context.Context) []*regionv1.Member {
	behind := t.cfg.Behind()
	peers := t.cfg.Peers()
	names := make([]record.Node, len(peers))
	for i, p := range peers {
		names[i] = p.Node
	}
	evicted, err := machinequery.EvictedBoots(ctx, t.cfg.Store, names...)
	if err != nil {
		t.cfg.Logger.Warn("cannot read evictions: the member list may include evicted nodes", "err", err)
	}
	var out []*regionv1.Member
	for _, p := range peers {
		if at, gone := evicted[p.Node]; gone && p.Boot <= at && !p.IsAlive() {
			continue
		}
		age := t.stateAge(p)
		out = append(out, &regionv1.Member{
			Node: string(p.Node), State: memberState(p.State, age), Connected: t.Connected(p.Node),
			Address: p.Address, Boot: p.Boot, Bits: p.Bits, Behind: behind[p.Node], Gateway: p.Gateway,
			StateAgeMs: age.Milliseconds(), Version: p.Version, Protocol: p.Protocol,
		})
	}
	known, err := t.cfg.Known(ctx)
	if err != nil {
		t.cfg.Logger.Warn("cannot read the known nodes: the member list may be missing dead nodes", "err", err)
	}
	out = append(out, t.membersKnownByRows(known, names)...)
	for _, m := range out {
		if !m.Connected && t.cfg.Expired(record.Node(m.Node)) {
			m.State = alarm.Expired
		}
	}
	return out
}

// membersKnownByRows lists the nodes that this one knows only by their rows: they have
// been down since before it started.
func (t *Tracker) membersKnownByRows(known, met []record.Node) (out []*regionv1.Member) {
	gateways := map[record.Node]string{}
	for _, w := range t.cfg.Index.Workers() {
		gateways[record.Node(w.Worker)] = w.Gateway
	}
	state := mesh.Dead.Name()
	if time.Since(t.cfg.Started) < meetingGrace {
		state = mesh.Suspected.Name() // it may not have been met yet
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
	return s.Name()
}
