package region_test

import (
	"strings"
	"testing"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// A watch with a point starts after the node has received it. If the point does not
// arrive, only that interest is refused.
func TestWatchBeginsAfterAPoint(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1", "w2")
	c.together()
	points := c.nodes["w1"].publish(mach("m1", "web")).GetPoints()
	s, err := c.nodes["w2"].daemon.Watch(minute(t))
	if err != nil {
		t.Fatal(err)
	}
	add := func(id uint64, after *regionv1.After) *regionv1.WatchRequest {
		return &regionv1.WatchRequest{Part: &regionv1.WatchRequest_Add{Add: &regionv1.WatchInterest{Id: id, What: &regionv1.WatchInterest_App{App: "web"}, After: after}}}
	}
	never := &clusterv1.Point{Node: "w1", Boot: points[0].GetBoot(), Bits: points[0].GetBits(), Version: 1 << 40}
	for _, r := range []*regionv1.WatchRequest{
		{Part: &regionv1.WatchRequest_Hello{Hello: &regionv1.WatchHello{Client: "test"}}},
		add(1, &regionv1.After{Points: points}),
		add(2, &regionv1.After{Points: []*clusterv1.Point{never}, TimeoutMs: 1}),
	} {
		if err := s.Send(r); err != nil {
			t.Fatal(err)
		}
	}
	machines, synced := 0, false
	for refused := ""; refused == "" || !synced; {
		ev, err := s.Recv()
		if err != nil {
			t.Fatal(err)
		}
		switch {
		case ev.GetInterest() == 2 && ev.GetRefused() == nil:
			if ev.GetEvent() != nil {
				t.Fatalf("told %v of what was to be refused", ev)
			}
		case ev.GetRefused() != nil:
			refused = ev.GetRefused().GetReason()
		case ev.GetMachine() != nil:
			machines++
		case ev.GetSynced() != nil:
			if synced = true; machines != 1 {
				t.Errorf("%d machines after the point of one", machines)
			}
		}
		if refused != "" && !strings.Contains(refused, "w1") {
			t.Errorf("refused because %q, which does not name the point", refused)
		}
	}
}

func TestAWatchIgnoresRequestsWithoutAKnownPart(t *testing.T) {
	t.Parallel()
	n := newCluster(t, "w1").nodes["w1"]
	s, err := n.daemon.Watch(minute(t))
	if err != nil {
		t.Fatal(err)
	}
	unknown := &regionv1.WatchRequest{}
	unknown.ProtoReflect().SetUnknown([]byte{4<<3 | 2, 0}) // an empty message in the reserved field 4
	for _, req := range []*regionv1.WatchRequest{
		{Part: &regionv1.WatchRequest_Hello{Hello: &regionv1.WatchHello{Client: "test"}}},
		{},
		unknown,
		{Part: &regionv1.WatchRequest_Add{Add: &regionv1.WatchInterest{Id: 1, What: &regionv1.WatchInterest_App{App: "web"}}}},
	} {
		if err := s.Send(req); err != nil {
			t.Fatal(err)
		}
	}
	for {
		msg, err := s.Recv()
		if err != nil {
			t.Fatal(err)
		}
		if msg.GetSynced() != nil {
			return
		}
	}
}
