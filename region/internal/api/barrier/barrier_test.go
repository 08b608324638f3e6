package barrier_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/api/barrier"
)

var point = record.Position{Incarnation: record.Incarnation{Node: "w1", Boot: 1}, Sequence: 7}

// disk is a store that has received the point, or never will.
type disk struct {
	store.Store
	has      bool
	withheld []store.Withheld
}

type snapshot struct {
	store.Snapshot
	withheld []store.Withheld
}

func (disk) At(record.Node) record.Position { return record.Position{} }

func (d disk) Snapshot(context.Context) (store.Snapshot, error) {
	return snapshot{withheld: d.withheld}, nil
}
func (s snapshot) Withheld() ([]store.Withheld, error) { return s.withheld, nil }
func (snapshot) Close() error                          { return nil }

func (d disk) Reach(ctx context.Context, _ record.Received) error {
	if !d.has {
		<-ctx.Done()
	}
	return ctx.Err()
}

// region is the mesh of w1. It has the disks of the peers that answer.
type region map[record.Node]disk

func (region) Peers() []mesh.Peer {
	return []mesh.Peer{{Node: "w2", State: mesh.Alive}, {Node: "w3", State: mesh.Dead}}
}

func (r region) Ask(ctx context.Context, to record.Node, question []byte) ([]byte, error) {
	d, ok := r[to]
	if !ok {
		return nil, errors.New("no link")
	}
	return (&barrier.Barrier{Self: to, Store: d}).Answer(ctx, "w1", question[1:])
}

func members(context.Context) []*regionv1.Member {
	return []*regionv1.Member{{Node: "w2", State: "alive"}, {Node: "w3", State: "dead"}, {Node: "w4", State: "expired"}}
}

func TestWaitNamesEachLiveNodeThatLacksThePoint(t *testing.T) {
	const all = regionv1.WaitScope_WAIT_SCOPE_REGION
	has, withholds := disk{has: true}, disk{has: true, withheld: []store.Withheld{{Point: point, Reason: "schema"}}}
	for _, c := range []struct {
		scope regionv1.WaitScope
		own   disk
		peers region
		want  string
	}{
		{all, has, region{"w2": has}, ""},
		{all, has, region{"w2": {}}, "w2: unknown writer;"},
		{all, disk{}, region{"w2": withholds}, "w1: unknown writer;w2: withheld: schema;"},
		{all, has, region{}, "w2: unreachable: no link;"},
		{0, has, region{}, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := &barrier.Barrier{Self: "w1", Store: c.own, Mesh: c.peers, Members: members}
			answer, err := b.Wait(t.Context(), c.scope, []record.Position{point})
			if slices.Equal(answer.GetNotAsked(), []string{"w3"}) != (c.scope == all) {
				t.Errorf("scope %v: not asked: %v", c.scope, answer.GetNotAsked())
			}
			got := ""
			for _, lack := range answer.GetLacks() {
				got += lack.GetNode() + ": " + lack.GetReason() + ";"
			}
			if err != nil || got != c.want || answer.GetReached() != (got == "") {
				t.Errorf("got %v, %v; want %q", answer, err, c.want)
			}
		})
	}
}
