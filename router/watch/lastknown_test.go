package watch_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/gate"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// left returns a region with one machine of web, which nobody watches any more.
func left(t *testing.T) *watch.Region {
	t.Helper()
	r := newRegion()
	r.Connected()
	r.Add(1, "web", at(0))
	feed(t, r, ready, begin(1), machine(1, "a", 1), synced(1))
	r.Leave(1)
	return r
}

func reads(r *watch.Region, sub watch.Subscriber) (coverage.State, []string) {
	got := &reader{}
	got.read(r, sub, all)
	return got.state, slices.Sorted(maps.Keys(got.machines))
}

func TestALostRegionIsToldAsItWasLast(t *testing.T) {
	for _, tc := range []struct {
		name   string
		before func(*watch.Region) *watch.Region
	}{
		{"no gateway answers", func(r *watch.Region) *watch.Region {
			r.Lost("refused", at(0))
			r.Add(2, "web", at(0))
			r.Lost("refused", at(0))
			return r
		}},
		{"a gateway is slow to answer", func(r *watch.Region) *watch.Region {
			r.Lost("", at(0))
			r.Add(2, "web", at(0))
			r.ConnectLate(at(0))
			return r
		}},
		{"after a restart of the router", func(r *watch.Region) *watch.Region {
			next := newRegion()
			next.Load(r.Save())
			next.Add(2, "web", at(0))
			next.Lost("refused", at(0))
			return next
		}},
		{"all nodes restarted with empty disks", func(r *watch.Region) *watch.Region {
			r.Connected()
			r.Add(2, "web", at(0))
			feed(t, r, unready, begin(2), synced(2))
			return r
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := tc.before(left(t))
			if state, ids := reads(r, 2); state != coverage.Stale || !slices.Equal(ids, []string{"a"}) {
				t.Errorf("%v with %v", state, ids)
			}
			r.Add(3, "web", at(0))
			if state, ids := reads(r, 3); state != coverage.Stale || !slices.Equal(ids, []string{"a"}) {
				t.Errorf("for the next one: %v with %v", state, ids)
			}
			r.Connected()
			id := uint64(0)
			for _, req := range r.TakeRequests() {
				id = max(id, req.GetAdd().GetId())
			}
			feed(t, r, ready, begin(id), machine(id, "b", 1), synced(id))
			r.Add(4, "web", at(0))
			if state, ids := reads(r, 4); state != coverage.Live || !slices.Equal(ids, []string{"b"}) {
				t.Errorf("once it answers: %v with %v", state, ids)
			}
		})
	}
}

func TestARegionThatAnswersIsNotToldAsItWasLast(t *testing.T) {
	r := left(t)
	r.Add(2, "web", at(0))
	if _, ids := reads(r, 2); len(ids) > 0 {
		t.Errorf("before its list: %v", ids)
	}
	feed(t, r, begin(2), synced(2))
	r.Leave(2)
	r.Lost("refused", at(0))
	r.Add(3, "web", at(0))
	if _, ids := reads(r, 3); len(ids) > 0 {
		t.Errorf("after it said that there is none: %v", ids)
	}
}

func TestAnAppThatLeftIsForgotten(t *testing.T) {
	r := left(t)
	r.Lost("refused", at(0))
	r.ForgetLastKnown("web")
	r.Add(2, "web", at(0))
	if state, ids := reads(r, 2); state != coverage.Unreachable || len(ids) > 0 {
		t.Errorf("%v with %v", state, ids)
	}
}

func TestTheOldestAreForgottenFirst(t *testing.T) {
	r := newRegion()
	machines := []packed.Machine{pack(&regionv1.Machine{Metadata: strings.Repeat("x", watch.MaxLastKnown/3)})}
	for _, app := range []fleet.App{"old", "web", "api"} {
		r.Load(watch.Saved{Apps: []watch.LastKnown{{App: app, Machines: machines}}})
	}
	var apps []fleet.App
	for _, l := range r.Save().Apps {
		apps = append(apps, l.App)
	}
	if diff := cmp.Diff([]fleet.App{"web", "api"}, apps); diff != "" {
		t.Error(diff)
	}
}

// A gateway that is not ready also sends machines. They arrive before its status says that
// they may be incomplete.
func TestAnUnreadyGatewayIsHeardOut(t *testing.T) {
	r := newRegion()
	r.Connected()
	r.Add(1, "web", at(0))
	pending := func() (out []bool) {
		events, _ := r.Drain(nil, 1, all, at(0))
		for _, e := range events {
			if e.Kind == watch.Status {
				out = append(out, e.Pending)
			}
		}
		return out
	}
	feed(t, r, unready, begin(1))
	first := pending()
	feed(t, r, machine(1, "a", 1), synced(1))
	if diff := cmp.Diff([][]bool{{true}, {false}}, [][]bool{first, pending()}); diff != "" {
		t.Errorf("more is on its way, before and after its list: %s", diff)
	}
}

// The machines of a stored file may be unsorted.
func TestLastKnownMachinesNeedNoTrialInAnyOrder(t *testing.T) {
	saved := subscribed(t).Save()
	slices.Reverse(saved.Apps[0].Machines)
	r := newRegion()
	r.Load(saved)
	r.Gate.SetProxy(4, gate.Proxy{Name: "silent", Home: "iad", Works: true})
	r.Connected()
	r.Add(1, "web", at(0))
	feed(t, r, ready, begin(1), machine(1, "a", 1), machine(1, "b", 2), machine(1, "new", 1), synced(1))
	if _, ids := reads(r, 1); !slices.Equal(ids, []string{"a", "b"}) {
		t.Errorf("a foreign subscriber has %q", ids)
	}
}
