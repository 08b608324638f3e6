package health_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// router is a collector with all that it is told. Package internal/lab/sim/diagnosis tests it against
// combinations of faults.
type router struct {
	*health.Collector
	t       *testing.T
	name    string
	now     time.Time
	edges   []*routerv1.EdgeReport
	counts  []*routerv1.RequestCount
	regions map[string]func() *regionv1.StatusResponse // a result of nil means no answer
	peer    *router
	listed  []string                 // the directory's gateway addresses of each region
	global  *globalv1.StatusResponse // nil means no answer
	lapse   time.Duration            // age of the regions' confirmed reports, if that is too old; else zero
	facts   *clusterv1.Facts         // nil means only its clock
	drained bool                     // all regions are

	mu    sync.Mutex
	asked int // calls at an address
}

func newRouter(t *testing.T, name string) *router {
	r := &router{t: t, name: name, now: time.Unix(1_800_000_000, 0), regions: map[string]func() *regionv1.StatusResponse{}}
	r.start()
	return r
}

func (r *router) start(seeds ...health.Target) {
	r.Collector = health.New(health.Config{Seeds: seeds, Now: func() time.Time { return r.now }, Self: r.status, Ask: r.ask, AskRegion: r.askRegion})
}

func (r *router) restart() {
	data, _ := r.Encode()
	r.start()
	if err := r.Decode(data); err != nil {
		r.t.Fatal(err)
	}
}

func (r *router) status() *routerv1.StatusResponse {
	s := &routerv1.StatusResponse{Node: r.name, Ready: true, EdgeReports: r.edges, Facts: cmp.Or(r.facts, &clusterv1.Facts{ClockUnixMs: r.now.UnixMilli()})}
	s.RequestCounts = r.counts
	for name := range r.regions {
		part := coverage.Part{State: coverage.Pruned, AsOf: r.now}
		if r.lapse > 0 {
			part = coverage.Part{State: coverage.PrunedStale, Age: r.lapse}
		}
		s.Regions = append(s.Regions, &routerv1.RegionInfo{Region: name, Gateways: r.listed, Coverage: part.Proto(), Draining: r.drained})
	}
	return s
}

func (r *router) ask(_ context.Context, t health.Target, _ health.Request) health.Answer {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.asked++
	if t.Role == alarm.RoleGlobal && r.global != nil {
		return health.Answer{Reach: alarm.Answered, From: t, Status: proto.Clone(r.global)}
	}
	if t.Role != alarm.RoleRouter {
		return health.Answer{Reach: alarm.NoAnswer}
	}
	s := r.peer.status()
	s.Roster = r.peer.Shared()
	return health.Answer{Reach: alarm.Answered, From: health.Target{Role: t.Role, Name: r.peer.name}, Status: s}
}

func (r *router) askRegion(_ context.Context, region string, _ bool) (*regionv1.StatusResponse, coverage.Part) {
	if s := r.regions[region](); s != nil {
		return s, health.CoverageOf(s, r.now)
	}
	return nil, coverage.Part{State: coverage.Unreachable}
}

// round runs a round a second later.
func (r *router) round() *health.View {
	r.now = r.now.Add(time.Second)
	r.Round(r.t.Context(), true)
	return r.Judge(false)
}

// finds runs a round, and checks the causes and places of its lines.
func (r *router) finds(want string) {
	r.t.Helper()
	var got []string
	for _, t := range alarm.Lines(r.round().Troubles) {
		got = append(got, fmt.Sprint(t.Cause, " ", strings.Join(t.Where, " ")))
	}
	if strings.Join(got, "; ") != want {
		r.t.Errorf("%s finds %q, want %q", r.name, got, want)
	}
}

// gateway returns the status of w1, whose members are given as "name state".
func gateway(ready bool, members ...string) func() *regionv1.StatusResponse {
	return func() *regionv1.StatusResponse {
		s := &regionv1.StatusResponse{Node: "w1", Fit: ready, Gateway: true}
		for _, m := range members {
			name, state, _ := strings.Cut(m, " ")
			if s.Members = append(s.Members, &regionv1.Member{Node: name, State: state}); state == alarm.Alive {
				s.Nodes = append(s.Nodes, &regionv1.StatusResponse{Node: name, Fit: true, Grpc: name + ":1"})
			}
		}
		return s
	}
}

func TestAStoppedNodeIsAnAlarmUntilItIsEvicted(t *testing.T) {
	r := newRouter(t, "r1")
	r.regions["iad"] = gateway(true, "w2 alive", "w3 stopped")
	r.finds("stopped iad/w3")
	r.now = r.now.Add(100 * 24 * time.Hour)
	r.restart()
	r.finds("stopped iad/w3")
	r.regions["iad"] = gateway(true, "w2 alive")
	r.finds("")
}

func TestANodeThatIsNotReadyTakesOutOnlyWhatItHasListed(t *testing.T) {
	r := newRouter(t, "r1")
	r.regions["iad"] = gateway(false, "w2 dead", "w3 dead")
	r.finds("several-down iad/w2 iad/w3")
	r.regions["iad"] = gateway(false, "w2 dead")
	r.finds("silent iad/w2")
	r.restart()
	r.regions["iad"] = gateway(false) // on an empty disk
	r.finds("silent iad/w2")
}

func TestSeveralNodesAreDownOnlyWhileSeveralAre(t *testing.T) {
	r := newRouter(t, "r1")
	r.regions["iad"] = gateway(true, "w2 dead", "w3 dead")
	r.finds("several-down iad/w2 iad/w3")
	r.regions["iad"] = gateway(true, "w2 dead", "w3 alive")
	if got := r.round().Troubles; len(got) != 1 {
		t.Errorf("want only the silence of w2, got %+v", got)
	}
}

func TestABriefLapseOfConfirmationsIsNoAlarm(t *testing.T) {
	r := newRouter(t, "r1")
	r.regions["iad"], r.lapse = gateway(true), 17*time.Second
	r.finds("")
	r.lapse = 31 * time.Second
	r.finds("region-not-reporting region iad")
}

func TestARemovedRegionLeavesWithItsNodes(t *testing.T) {
	r := newRouter(t, "r1")
	r.regions["iad"], r.regions["ams"] = gateway(true), gateway(true, "w2 dead")
	r.finds("silent ams/w2")
	delete(r.regions, "ams")
	r.finds("")
	delete(r.regions, "iad")
	if v := r.round(); len(v.Regions) > 0 {
		t.Errorf("the last region stays: %+v", v.Regions)
	}
}

func TestAShortLivedEdgeLeavesByItsGoodbyeOrAfterTenMinutes(t *testing.T) {
	r := newRouter(t, "r1")
	for name, goodbye := range map[string]bool{"polite": true, "crashed": false} {
		r.Departed("r1", &routerv1.EdgeReport{Name: name}, goodbye)
	}
	r.Departed("r1", &routerv1.EdgeReport{Name: "permanent", Permanent: true}, true)
	r.finds("edge-gone permanent; proxy-gone crashed")
	r.now = r.now.Add(health.ShortLife - 3*time.Second)
	r.restart()
	r.finds("edge-gone permanent; proxy-gone crashed")
	r.now = r.now.Add(3 * time.Second)
	r.finds("edge-gone permanent")
}

func TestRoutersShareTheirEdgesAndWhatWasForgotten(t *testing.T) {
	r1, r2 := newRouter(t, "r1"), newRouter(t, "r2")
	r1.peer, r2.peer, r2.now = r2, r1, r2.now.Add(-3*time.Second) // clocks differ
	r1.start(health.Target{Role: alarm.RoleRouter, Address: "r2:1"})
	r2.start(health.Target{Role: alarm.RoleRouter, Address: "r1:1"})
	edge := &routerv1.EdgeReport{Name: "e1", Permanent: true}
	r1.edges = []*routerv1.EdgeReport{edge}
	r1.finds("")
	if err := r1.Forget(alarm.RoleEdge, "e1"); !errors.Is(err, health.ErrRuns) {
		t.Errorf("an edge that runs: %v", err)
	}
	r1.edges = nil
	r2.finds("edge-gone e1")
	if err := r2.Forget(alarm.RoleEdge, "e1"); err != nil {
		t.Fatal(err)
	}
	r1.finds("")
	r2.finds("")
	if err := r1.Forget(alarm.RoleEdge, "e1"); !errors.Is(err, health.ErrUnknown) {
		t.Errorf("an edge that was forgotten: %v", err)
	}
	r2.Departed("r2", edge, false) // it was back for a moment
	r1.finds("edge-gone e1")
}

func TestAGoodbyeAtAnotherRouterIsNotLost(t *testing.T) {
	r1, r2 := newRouter(t, "r1"), newRouter(t, "r2")
	r1.peer, r1.now = r2, r1.now.Add(2*time.Second) // the time that r1's round takes
	r1.start(health.Target{Role: alarm.RoleRouter, Address: "r2:1"})
	proxy := &routerv1.EdgeReport{Name: "proxy"}
	r2.edges = []*routerv1.EdgeReport{proxy}
	r1.finds("")
	r2.edges = nil
	r2.Departed("r2", proxy, true)
	r1.finds("")
}

func TestAProxyWithTheCertificateOfAnEdgeDoesNotTakeItOut(t *testing.T) {
	r := newRouter(t, "r1")
	r.Departed("r1", &routerv1.EdgeReport{Name: "e1", Permanent: true}, false)
	r.Departed("r1", &routerv1.EdgeReport{Name: "e1"}, true)
	r.finds("edge-gone e1")
}

func TestAGlobalNodeThatNobodyKnowsCanBeForgotten(t *testing.T) {
	r := newRouter(t, "r1")
	if err := r.Decode([]byte(`{"processes": [{"role": "global", "name": "g1", "address": "g1:1"}]}`)); err != nil {
		t.Fatal(err)
	}
	r.finds("silent g1")
	if err := r.Forget(alarm.RoleGlobal, "g1"); err != nil {
		t.Fatal(err)
	}
	r.restart()
	r.finds("")
}

func TestANodeOffersNoCommandAgainstAnotherRegion(t *testing.T) {
	r := newRouter(t, "r1")
	for _, row := range alarm.Table() {
		args := map[string]string{"region": "iad", "remove": "iad", "evict": "iad/w1", "worker": "w1", "other": "iad/w1", "machine": "m1", "silent": "w1"}
		r.regions["bad"] = func() *regionv1.StatusResponse {
			s := gateway(true)()
			s.Facts = &clusterv1.Facts{ClockUnixMs: r.now.UnixMilli(), Alarms: []*clusterv1.Alarm{{Cause: string(row.Cause), Args: args}}}
			return s
		}
		for _, found := range r.round().Troubles {
			for _, s := range found.Steps {
				if s.Destroys && (strings.Contains(s.Line(), "iad") || strings.HasPrefix(s.Host, "iad")) {
					t.Errorf("%s: %+v", row.Cause, s)
				}
			}
		}
	}
}

func TestARenewedCallerIsNoAlarmWhereItHasNotCalledYet(t *testing.T) {
	r := newRouter(t, "r1")
	calledBy := func(c *clusterv1.Caller) func() *regionv1.StatusResponse {
		return func() *regionv1.StatusResponse {
			s := gateway(true)()
			s.Facts = &clusterv1.Facts{ClockUnixMs: r.now.UnixMilli(), Callers: []*clusterv1.Caller{c}}
			return s
		}
	}
	old := calledBy(&clusterv1.Caller{Role: "operator", Name: "ada", NotAfterUnixMs: r.now.Add(time.Hour).UnixMilli()})
	r.regions["iad"], r.regions["ams"] = old, old
	r.finds("caller-expires operator ada")
	r.regions["ams"] = calledBy(&clusterv1.Caller{Role: "operator", Name: "ada", NotAfterUnixMs: r.now.Add(24 * time.Hour).UnixMilli(), Renewed: true})
	r.finds("")
}

func TestACallerHasTimeToCallARestartedRouter(t *testing.T) {
	r := newRouter(t, "r1")
	r.facts = &clusterv1.Facts{ClockUnixMs: r.now.UnixMilli(), Callers: []*clusterv1.Caller{{Role: "operator", Name: "ada", NotAfterUnixMs: r.now.Add(time.Hour).UnixMilli()}}}
	r.finds("caller-expires operator ada")
	r.restart()
	r.facts = &clusterv1.Facts{ClockUnixMs: r.now.UnixMilli(), StartedUnixMs: r.now.UnixMilli()}
	r.finds("caller-expires operator ada")
	r.now = r.now.Add(time.Hour)
	r.facts.ClockUnixMs = r.now.UnixMilli()
	r.finds("")
}

func TestTheProcessesOfAMembersFileAreExpected(t *testing.T) {
	r := newRouter(t, "r1")
	r.start(health.Target{Role: alarm.RoleGlobal, Address: "10.0.0.9:7501"})
	err := r.DecodeMembers([]byte(`{"regions":{"iad":{"w1":{"grpc":"w1:1","gateway":true},"w2":{}}},"others":{"10.0.0.9:7501":{"name":"g1"}}}`))
	if err != nil {
		t.Fatal(err)
	}
	r.regions["iad"] = gateway(false)
	r.finds("silent iad/w2; unreachable iad/w1; silent g1")
}

func TestABadRegionFillsNothingAndSpeaksForNoOther(t *testing.T) {
	if testing.Short() {
		t.Skip("reads answers of many megabytes")
	}
	r, round := newRouter(t, "r1"), 0
	r.regions["iad"] = gateway(true, "w2 stopped")
	r.regions["bad"] = func() *regionv1.StatusResponse {
		round++
		s := &regionv1.StatusResponse{Region: "iad", Node: "w1", Bits: uint64(round), Version: strings.Repeat("v", 3<<20)}
		s.Members = []*regionv1.Member{{Node: strings.Repeat("n", 1<<20), State: alarm.Dead}}
		for i := range 1500 {
			name := fmt.Sprint(round, "-", i)
			s.Members = append(s.Members, &regionv1.Member{Node: name, State: alarm.Dead, Gateway: name + ":1"})
			s.Alarms = append(s.Alarms, strings.Repeat(name, 500))
		}
		return s
	}
	r.round()
	r.round()
	r.asked = 0
	v := r.round()
	lines := alarm.Lines(v.Troubles)
	if len(v.Processes) > health.MaxNodes+3 || r.asked > 200 || len(lines) > 4 {
		t.Errorf("%d processes, %d calls, %d lines", len(v.Processes), r.asked, len(lines))
	}
	data, _ := r.Encode()
	if answer := proto.Size(overview.Summarize(v, "").Proto(nil)); len(data) > 4<<20 || answer > 2<<20 {
		t.Errorf("the file has %d bytes, and the answer about the fleet %d", len(data), answer)
	}
	var inIad []string
	for _, l := range lines {
		if l.Region == "iad" {
			inIad = append(inIad, l.Title)
		}
	}
	if fmt.Sprint(inIad) != "[Process stopped: iad/w2]" {
		t.Errorf("in the other region: %q", inIad)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"processes":[{"role":"region","region":"iad","name":"w1"},{"role":"edge","name":"e"}],"regions":[{"name":"x"}],"troubles":[{"id":"a","follows":"a","role":"edge","where":["e"]},{}]}`))
	f.Add([]byte(`{"regions":{"iad":{"w1":{}}},"others":{}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := newRouter(t, "r1")
		r.peer, r.regions["iad"] = r, func() *regionv1.StatusResponse { return nil }
		if r.Decode(data) != nil && r.DecodeMembers(data) != nil {
			return
		}
		r.Collector.Judge(true)
		alarm.Lines(r.Judge(false).Troubles)
		r.restart()
	})
}

func TestALearnedAddressIsExpectedUntilItLeavesTheList(t *testing.T) {
	r := newRouter(t, "r1")
	if err := r.Decode([]byte(`{"processes": [{"role": "global", "name": "g1", "address": "g1:1"}]}`)); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ list, want string }{{"g1:1 g2:1", "g1 g2:1"}, {"g1:1", "g1"}, {"", "g1"}} {
		r.SetSeeds(alarm.RoleGlobal, strings.Fields(step.list))
		var got []string
		for _, p := range r.round().Processes {
			if p.Role == alarm.RoleGlobal {
				got = append(got, p.Name)
			}
		}
		if strings.Join(got, " ") != step.want {
			t.Errorf("list %q: expects %q, want %q", step.list, got, step.want)
		}
	}
}
