package watch_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

func at(d time.Duration) instant.Instant {
	return instant.Instant{UnixNano: int64(1_700_000_000*time.Second) + int64(d), Mono: time.Hour + d}
}

func status(s clusterv1.CoverageState) *regionv1.WatchResponse {
	return &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Status{Status: &regionv1.WatchStatus{Coverage: &clusterv1.Coverage{State: s}}}}
}

var (
	ready   = status(clusterv1.CoverageState_COVERAGE_STATE_LIVE)
	unready = status(clusterv1.CoverageState_COVERAGE_STATE_STALE)
)

func begin(id uint64) *regionv1.WatchResponse {
	return &regionv1.WatchResponse{Interest: id, Event: &regionv1.WatchResponse_Snapshot{Snapshot: &regionv1.WatchSnapshot{}}}
}

func synced(id uint64) *regionv1.WatchResponse {
	return &regionv1.WatchResponse{Interest: id, Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}}
}

func resync(id uint64) *regionv1.WatchResponse {
	return &regionv1.WatchResponse{Interest: id, Event: &regionv1.WatchResponse_Resync{Resync: &regionv1.WatchResync{}}}
}

func pack(m *regionv1.Machine) packed.Machine {
	p, _ := packed.Pack(m) // the machines of these tests are valid
	return p
}

func machine(id uint64, name string, epoch uint64) *regionv1.WatchResponse {
	return &regionv1.WatchResponse{Interest: id, Event: &regionv1.WatchResponse_Machine{
		Machine: &regionv1.Machine{
			Worker: "w1", Id: name, App: "web", Epoch: epoch, Current: true, Routable: true,
			State: regionv1.MachineState_MACHINE_STATE_STARTED,
		},
	}}
}

func gone(id uint64, name string, ended bool) *regionv1.WatchResponse {
	return &regionv1.WatchResponse{Interest: id, Event: &regionv1.WatchResponse_Gone{Gone: &regionv1.MachineGone{Worker: "w1", Id: name, Ended: ended}}}
}

func feed(t *testing.T, r *watch.Region, msgs ...*regionv1.WatchResponse) {
	t.Helper()
	for _, m := range msgs {
		if err := r.Handle(m, packed.None, at(0)); err != nil {
			t.Fatal(err)
		}
	}
}

// newRegion returns a region that the subscribers 1 to 4 have joined from abroad.
func newRegion() *watch.Region {
	r := watch.NewRegion("iad")
	for sub := range watch.Subscriber(4) {
		r.Join(sub+1, false)
	}
	return r
}

// subscribed returns a region that has got the machines a and b for subscriber 1.
func subscribed(t *testing.T) *watch.Region {
	t.Helper()
	r := newRegion()
	r.Connected()
	r.Add(1, "web", at(0))
	feed(t, r, ready, begin(1), machine(1, "a", 1), machine(1, "b", 1), synced(1))
	r.TakeRequests()
	return r
}

func responses(messages []watch.Message) (out []*routerv1.WatchResponse) {
	for _, m := range messages {
		out = append(out, m.Response())
	}
	return out
}

// reader stores what a subscriber receives.
type reader struct {
	machines map[string]uint64 // id → epoch
	state    coverage.State
	synced   int
	paid     int
}

func (c *reader) read(r *watch.Region, sub watch.Subscriber, limit int) {
	if c.machines == nil {
		c.machines = map[string]uint64{}
	}
	for more := true; more; {
		var events []watch.Event
		events, more = r.Drain(nil, sub, limit, at(0))
		for _, e := range events {
			c.paid++
			switch e.Kind {
			case watch.Upsert:
				c.machines[string(e.Key.ID)] = e.Machine.Unpack().GetEpoch()
			case watch.Gone:
				delete(c.machines, string(e.Key.ID))
			case watch.Status:
				c.state = e.Part.State
			case watch.Synced:
				c.synced++
			}
		}
		if limit < 1000 {
			return // one call of Drain
		}
	}
}

const all = 1 << 20

// requests returns the requests to the region as "add 3" or "remove 3".
func requests(r *watch.Region) []string {
	var out []string
	for _, req := range r.TakeRequests() {
		switch {
		case req.GetAdd() != nil:
			out = append(out, fmt.Sprint("add ", req.GetAdd().GetId()))
		case req.GetRemove() != 0:
			out = append(out, fmt.Sprint("remove ", req.GetRemove()))
		}
	}
	return out
}

func TestInterestLivesAsLongAsItsWatchers(t *testing.T) {
	r := newRegion()
	r.Connected()
	r.Add(1, "web", at(0))
	r.Add(2, "web", at(0))
	if diff := cmp.Diff([]string{"add 1"}, requests(r)); diff != "" {
		t.Error(diff)
	}
	r.Remove(1, "web")
	if got := requests(r); got != nil {
		t.Errorf("with a watcher left: %v", got)
	}
	r.Leave(2)
	if diff := cmp.Diff([]string{"remove 1"}, requests(r)); diff != "" {
		t.Error(diff)
	}
	if r.AppCount() != 0 {
		t.Error("an app is kept that nobody watches")
	}
}

func TestWhoMayTakeAMachineAway(t *testing.T) {
	for _, tc := range []struct {
		name string
		msgs []*regionv1.WatchResponse
		want []string
		reqs []string
	}{
		{"a complete snapshot of a ready gateway", []*regionv1.WatchResponse{ready, begin(2), machine(2, "b", 1), synced(2)}, []string{"b"}, nil},
		{"a snapshot that is not complete", []*regionv1.WatchResponse{ready, begin(2), machine(2, "b", 1)}, []string{"a", "b"}, nil},
		{"an unready gateway", []*regionv1.WatchResponse{unready, begin(2), synced(2)}, []string{"a"}, nil},
		{"its becoming ready, before a new snapshot", []*regionv1.WatchResponse{unready, begin(2), synced(2), ready}, []string{"a"}, []string{"remove 2", "add 3"}},
		{"that snapshot", []*regionv1.WatchResponse{unready, begin(2), synced(2), ready, begin(3), synced(3)}, []string{}, []string{"remove 2", "add 3"}},
		{"its owner, by an unready gateway", []*regionv1.WatchResponse{unready, gone(2, "a", true)}, []string{}, nil},
		{"an unready gateway that lost sight of it", []*regionv1.WatchResponse{unready, gone(2, "a", false)}, []string{"a"}, nil},
		{"a ready one that says it is none of the app", []*regionv1.WatchResponse{ready, begin(2), machine(2, "a", 1), synced(2), gone(2, "a", false)}, []string{}, nil},
		{"a snapshot after a resync", []*regionv1.WatchResponse{ready, begin(2), machine(2, "a", 1), synced(2), resync(2), begin(2), synced(2)}, []string{}, nil},
		{"a gateway that lost sight of it, and is ready again", []*regionv1.WatchResponse{
			ready, begin(2), machine(2, "a", 1), synced(2), unready, gone(2, "a", false), ready, begin(3), synced(3),
		}, []string{}, []string{"remove 2", "add 3"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := newRegion()
			r.Connected()
			r.Add(1, "web", at(0))
			feed(t, r, ready, begin(1), machine(1, "a", 1), synced(1))
			r.Lost("killed", at(0))
			r.Connected()
			r.TakeRequests()
			var c reader
			feed(t, r, tc.msgs...)
			c.read(r, 1, all)
			if got := slices.Sorted(maps.Keys(c.machines)); !slices.Equal(got, tc.want) {
				t.Errorf("left %v, want %v", got, tc.want)
			}
			if diff := cmp.Diff(tc.reqs, requests(r)); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestSlowSubscriberOwesOneEventPerMachine(t *testing.T) {
	r := newRegion()
	r.Connected()
	r.Add(1, "web", at(0))
	feed(t, r, ready, begin(1), synced(1))
	var c reader
	c.read(r, 1, all)
	c.paid = 0
	for i := range 10_000 {
		feed(t, r, machine(1, fmt.Sprint("m", i%3), uint64(i)))
	}
	c.read(r, 1, all)
	if c.paid != 3 || c.machines["m0"] != 9999 {
		t.Errorf("%d events, m0 at %d", c.paid, c.machines["m0"])
	}
}

func TestIdenticalMachineIsNoEvent(t *testing.T) {
	r := newRegion()
	r.Connected()
	r.Add(1, "web", at(0))
	feed(t, r, ready, begin(1), machine(1, "a", 1), synced(1))
	var c reader
	c.read(r, 1, all)
	c.paid = 0
	feed(t, r, begin(1), machine(1, "a", 1), machine(1, "a", 1))
	c.read(r, 1, all)
	if c.machines["a"] != 1 || c.paid > 1 {
		t.Errorf("%d events for what is as it was", c.paid)
	}
}

func TestMalformedMessageMarksItsApp(t *testing.T) {
	r := newRegion()
	r.Connected()
	r.Add(1, "web", at(0))
	r.Add(1, "db", at(0))
	feed(t, r, ready, begin(1), machine(1, "a", 1), synced(1))
	bad := machine(1, "b", 1)
	bad.GetMachine().App = "db"
	for _, m := range []*regionv1.WatchResponse{bad, machine(1, "", 1), {Interest: 1, Event: &regionv1.WatchResponse_Machine{}}} {
		if err := r.Handle(m, packed.None, at(0)); err == nil {
			t.Errorf("%v was taken", m)
		}
	}
	var c reader
	c.read(r, 1, all)
	if _, ok := c.machines["a"]; !ok {
		t.Error("what was good went with it")
	}
	for _, m := range []*regionv1.WatchResponse{{}, {Interest: 99}, {Interest: 1}, {Interest: 1, Event: &regionv1.WatchResponse_Gone{}}} {
		_ = r.Handle(m, packed.None, at(0)) // an invalid message must not cause a panic
	}
}

// After any sequence of streams, snapshots, reads and changes, the subscribers have exactly
// the region's machines once the gateway is ready, the snapshot is complete and all events
// have been read.
func TestReadersConvergeInRandomHistories(t *testing.T) {
	for seed := range seeded.Range(t, 300) {
		rng := rand.New(rand.NewPCG(seed, 3))
		r := newRegion()
		readers := map[watch.Subscriber]*reader{1: {}, 2: {}}
		truth := map[string]uint64{}
		var id uint64
		connected := false
		snapshot := func() {
			_ = r.Handle(begin(id), packed.None, at(0))
			for _, m := range slices.Sorted(maps.Keys(truth)) {
				_ = r.Handle(machine(id, m, truth[m]), packed.None, at(0))
			}
			_ = r.Handle(synced(id), packed.None, at(0))
		}
		answer := func() { // the region answers the requests
			for _, req := range r.TakeRequests() {
				if req.GetAdd() != nil {
					id = req.GetAdd().GetId()
					snapshot()
				}
			}
		}
		for _, sub := range []watch.Subscriber{1, 2} {
			r.Add(sub, "web", at(0))
		}
		for range 200 {
			name := fmt.Sprint("m", rng.IntN(5))
			switch rng.IntN(8) {
			case 0:
				r.Connected()
				connected = true
				_ = r.Handle([]*regionv1.WatchResponse{ready, unready}[rng.IntN(2)], packed.None, at(0))
				answer()
			case 1:
				r.Lost("cut", at(0))
				connected = false
			case 2, 3:
				truth[name] = uint64(rng.IntN(1000))
				if connected {
					_ = r.Handle(machine(id, name, truth[name]), packed.None, at(0))
				}
			case 4:
				delete(truth, name)
				if connected {
					_ = r.Handle(gone(id, name, rng.IntN(2) == 0), packed.None, at(0))
				}
			case 5:
				if connected {
					_ = r.Handle([]*regionv1.WatchResponse{ready, unready}[rng.IntN(2)], packed.None, at(0))
					answer()
				}
			default:
				sub := watch.Subscriber(1 + rng.IntN(2))
				readers[sub].read(r, sub, 1+rng.IntN(3))
			}
		}
		r.Lost("end", at(0))
		r.Connected()
		_ = r.Handle(ready, packed.None, at(0))
		answer()
		answer()
		for sub, c := range readers {
			c.read(r, sub, all)
			if diff := cmp.Diff(truth, c.machines); diff != "" || c.state != coverage.Live {
				t.Fatalf("seed %d, reader %d, %v: %s", seed, sub, c.state, diff)
			}
		}
	}
}

func yes() bool { return true }

func no() bool { return false }

func marks(region fleet.Region, class int, s coverage.State) directory.AppStatus {
	st := directory.AppStatus{Region: region, Part: coverage.Part{Region: region, State: s}}
	if class > 0 {
		st.Class = 1
	}
	return st
}

// told returns the messages that a client got, in short.
func told(s *watch.Session) []string {
	var out []string
	for _, resp := range responses(s.TakeMessages()) {
		what := ""
		switch e := resp.GetEvent().(type) {
		case *routerv1.WatchResponse_Machine:
			what = "machine " + e.Machine.GetId()
		case *routerv1.WatchResponse_Gone:
			what = "gone " + e.Gone.GetId()
		case *routerv1.WatchResponse_Status:
			what = "status " + coverage.FromProto(e.Status.GetCoverage()).State.String()
		case *routerv1.WatchResponse_AppSynced:
			what = fmt.Sprint("app synced ", e.AppSynced.GetComplete())
		case *routerv1.WatchResponse_Reset_:
			what = "reset"
		case *routerv1.WatchResponse_List:
			what = fmt.Sprint("list ", e.List.GetCurrent(), " ", e.List.GetAgeMs())
		case *routerv1.WatchResponse_Synced:
			what = "synced"
		}
		out = append(out, resp.GetRegion()+" "+what)
	}
	return out
}

func TestWithdrawnRegionIsLeftOnceItsOwnWordAllows(t *testing.T) {
	m := pack(machine(1, "a", 1).GetMachine())
	key := watch.Key{Worker: "w1", ID: "a"}
	up := []watch.Event{{App: "web", Kind: watch.Upsert, Key: key, Machine: m}, {App: "web", Kind: watch.Status, Part: coverage.Part{Region: "iad", State: coverage.Live}}}
	lost := []watch.Event{{App: "web", Kind: watch.Status, Part: coverage.Part{Region: "iad", State: coverage.Stale}}}
	for _, tc := range []struct {
		name   string
		events [][]watch.Event
		st     directory.AppStatus
		want   watch.Action
	}{
		{"its watch is live and shows a machine", [][]watch.Event{up}, marks("iad", 0, coverage.Pruned), watch.NoAction},
		{"its watch showed the end", [][]watch.Event{up, {{App: "web", Kind: watch.Gone, Key: key, Ended: true}}}, marks("iad", 0, coverage.PrunedStale), watch.NoAction},
		{"its watch showed the end, and that is proven", [][]watch.Event{up, {{App: "web", Kind: watch.Gone, Key: key, Ended: true}}}, marks("iad", 0, coverage.Pruned), watch.Unsubscribe},
		{"its watch is lost, and its withdrawal proven", [][]watch.Event{up, lost}, marks("iad", 0, coverage.Pruned), watch.Unsubscribe},
		{"its watch is lost, and its withdrawal not proven", [][]watch.Event{up, lost}, marks("iad", 0, coverage.PrunedStale), watch.NoAction},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := watch.NewSession()
			s.AddApp("web", at(0))
			if got := s.UpdateStatus("web", marks("iad", 1, coverage.Live), yes); got != watch.Subscribe {
				t.Fatal(got)
			}
			for _, e := range tc.events {
				s.Handle("iad", e)
			}
			told(s)
			if got := s.UpdateStatus("web", tc.st, yes); got != tc.want {
				t.Errorf("change %v, want %v", got, tc.want)
			}
		})
	}
}

func TestAppIsAnnouncedWhenEveryRegionSpokeOrIsMarked(t *testing.T) {
	s := watch.NewSession()
	s.AddApp("web", at(0))
	s.UpdateStatus("web", marks("iad", 1, coverage.Live), yes)
	announce := func(d time.Duration) []string {
		s.Announce([]fleet.Region{"ams", "iad"}, 0, func(r fleet.Region, _ fleet.App) directory.AppStatus {
			return marks(r, 0, coverage.Pruned)
		}, at(d))
		return told(s)
	}
	if got := announce(0); got != nil {
		t.Errorf("before the region spoke: %v", got)
	}
	s.Handle("iad", []watch.Event{
		{App: "web", Kind: watch.Reset}, {App: "web", Kind: watch.Status, Part: coverage.Part{Region: "iad", State: coverage.Live}}, {App: "web", Kind: watch.Synced},
	})
	want := []string{"iad reset", "iad status live", "iad synced", " app synced true"}
	if diff := cmp.Diff(want, announce(0)); diff != "" {
		t.Error(diff)
	}
	s.AddApp("db", at(0))
	s.UpdateStatus("db", marks("iad", 1, coverage.Live), yes)
	if diff := cmp.Diff([]string{" app synced false"}, announce(3*time.Second)); diff != "" {
		t.Errorf("a region that never speaks: %s", diff)
	}
}

func TestEndOfOneClaimIsToldToTheOther(t *testing.T) {
	s := watch.NewSession()
	s.AddApp("web", at(0))
	for _, r := range []fleet.Region{"ams", "iad"} {
		s.UpdateStatus("web", marks(r, 1, coverage.Live), yes)
		s.Handle(r, []watch.Event{{App: "web", Kind: watch.Upsert, Key: watch.Key{Worker: "w1", ID: "a"}, Machine: pack(machine(1, "a", 1).GetMachine())}})
	}
	if diff := cmp.Diff([]string{"ams machine a", "ams machine a", "iad machine a"}, told(s)); diff != "" {
		t.Errorf("the first claim is told again, as contested: %s", diff)
	}
	s.Handle("ams", []watch.Event{{App: "web", Kind: watch.Gone, Key: watch.Key{Worker: "w1", ID: "a"}, Ended: true}})
	if diff := cmp.Diff([]string{"ams gone a", "iad machine a"}, told(s)); diff != "" {
		t.Error(diff)
	}
}
