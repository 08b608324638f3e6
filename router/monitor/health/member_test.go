package health_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

var issuerSeed = health.Target{Role: alarm.RoleGlobal, Name: "g1", Address: "g1:1"}

// withIssuer returns a router with one global node.
func withIssuer(t *testing.T) *router {
	r := newRouter(t, "r1")
	r.start(issuerSeed)
	r.global = &globalv1.StatusResponse{Node: "g1", Serving: true, Members: []*globalv1.Member{{Node: "g1", State: alarm.Alive}}}
	return r
}

// answerWith starts the router anew. It gets the answers of all but the global node from a function.
func (r *router) answerWith(answer func(health.Target) health.Answer) {
	ask := func(ctx context.Context, t health.Target, request health.Request) health.Answer {
		if t.Name == "g1" {
			return r.ask(ctx, t, request)
		}
		return answer(t)
	}
	now := func() time.Time { return r.now }
	r.Collector = health.New(health.Config{Seeds: []health.Target{issuerSeed}, Now: now, Self: r.status, Ask: ask, AskRegion: r.askRegion})
}

func portClosed(health.Target) health.Answer { return health.Answer{Reach: alarm.Closed} }

func noGateway() *regionv1.StatusResponse { return nil }

// issuerLists sets the hosts of the global node. Region nodes are in iad.
func (r *router) issuerLists(role string, hosts ...*globalv1.Host) {
	g := &globalv1.HostGroup{Role: role, Hosts: hosts}
	if role == alarm.RoleRegion {
		g.Region = "iad"
	}
	r.global.Hosts = &globalv1.HostList{Groups: []*globalv1.HostGroup{g}}
}

// joins returns a host that joins at this moment.
func (r *router) joins(name string) *globalv1.Host {
	return &globalv1.Host{Name: name, Address: name + ":1", Token: "t1", JoinedUnixMs: r.now.UnixMilli(), Unstarted: true}
}

func (r *router) joinsAndRuns(name string) *globalv1.Host {
	h := r.joins(name)
	h.Unstarted = false
	h.Follows = true
	return h
}

// hasHosts runs a round, and checks the names and states of the hosts of iad.
func (r *router) hasHosts(want string) {
	r.t.Helper()
	var got []string
	for _, h := range overview.Summarize(r.round(), "").Hosts("iad", false).Hosts {
		got = append(got, h.Name+" "+h.Roles[0].State)
	}
	if strings.Join(got, "; ") != want {
		r.t.Errorf("the hosts are %q, want %q", got, want)
	}
}

func TestAHostThatNeverStartsIsAnAlarmAfterTheGraceUntilItLeaves(t *testing.T) {
	for role, place := range map[string]string{alarm.RoleRegion: "iad/x", alarm.RoleEdge: "x", alarm.RoleRouter: "x", alarm.RoleGlobal: "x"} {
		t.Run(role, func(t *testing.T) {
			r := withIssuer(t)
			r.answerWith(portClosed)
			r.regions["iad"] = gateway(true)
			for range 2 { // the second host takes the name of the first
				r.now = r.now.Add(time.Second)
				h := r.joins("x")
				r.issuerLists(role, h)
				r.finds("")
				r.now = r.now.Add(health.StartGrace)
				r.finds("never-started " + place)
				h.Revoked = true
				h.Left = true
				r.finds("")
			}
		})
	}
}

func TestMembersOutlastARestartAndAnAnswerWithoutThem(t *testing.T) {
	r := withIssuer(t)
	r.regions["iad"] = gateway(true)
	r.issuerLists(alarm.RoleRegion, r.joins("w2"))
	r.hasHosts("w1 ready; w2 joining")
	r.now = r.now.Add(health.StartGrace)
	r.issuerLists(alarm.RoleRegion)
	r.global.Hosts.Groups[0].Omitted = true
	r.hasHosts("w1 ready; w2 unstarted")
	r.global.Hosts = nil
	r.restart()
	r.finds("never-started iad/w2")
	r.regions["iad"] = gateway(true, "w2 alive")
	r.finds("")
}

func TestAShortLivedHostThatNeverStartsDropsOutQuietly(t *testing.T) {
	r := withIssuer(t)
	r.regions["iad"] = gateway(true)
	name := fleet.ShortLivedName("x", "key")
	r.issuerLists(alarm.RoleRegion, r.joins(name))
	r.now = r.now.Add(health.ShortLife - time.Minute)
	r.finds("")
	r.hasHosts("w1 ready; " + name + " joining")
	r.now = r.now.Add(time.Minute)
	r.hasHosts("w1 ready")
	r.hasHosts("w1 ready")
}

func TestAnEvictedNodeDoesNotReturn(t *testing.T) {
	r := withIssuer(t)
	h := r.joinsAndRuns("w2")
	r.issuerLists(alarm.RoleRegion, h)
	r.regions["iad"] = gateway(true, "w2 dead")
	r.finds("silent iad/w2")
	r.regions["iad"] = gateway(true)
	r.hasHosts("w1 ready") // the global node has not noticed yet that w2 is gone
	r.hasHosts("w1 ready")
	h.Follows = false
	r.start(issuerSeed) // on an empty disk
	r.hasHosts("w1 ready")
	r.regions["iad"] = noGateway
	r.hasHosts("w1 unreachable")
}

func TestAForgottenEdgeDoesNotReturnAtAnyRouter(t *testing.T) {
	r := withIssuer(t)
	r.issuerLists(alarm.RoleEdge, r.joins("e1"))
	r.round()
	if err := r.Forget(alarm.RoleEdge, "e1"); err != nil {
		t.Fatal(err)
	}
	r.now = r.now.Add(40 * 24 * time.Hour)
	r.restart()
	r.finds("")
	r.finds("")
	other := newRouter(t, "r2")
	other.now = r.now
	other.global = r.global
	other.peer = r
	other.start(issuerSeed, health.Target{Role: alarm.RoleRouter, Address: "r1:1"})
	other.finds("")
}

func TestANewNodeOfALostRegionIsAskedAndTheOldOnesCanLeave(t *testing.T) {
	r := withIssuer(t)
	fresh := r.joins("new")
	r.answerWith(func(t health.Target) health.Answer {
		if t.Address != "new:1" || !fresh.Follows {
			return health.Answer{Reach: alarm.NoAnswer}
		}
		return health.Answer{Reach: alarm.Answered, From: t, Status: &regionv1.StatusResponse{Node: "new", Grpc: t.Address}}
	})
	r.regions["iad"] = gateway(true, "w2 alive")
	r.round()
	r.regions["iad"] = noGateway
	r.issuerLists(alarm.RoleRegion, fresh)
	r.hasHosts("new joining; w1 unreachable; w2 unreachable")
	fresh.Unstarted = false
	fresh.Follows = true
	r.hasHosts("new unready; w1 unreachable; w2 unreachable")
	manual := &globalv1.Host{Name: "w2", Revoked: true, Left: true}
	r.issuerLists(alarm.RoleRegion, fresh, &globalv1.Host{Name: "w1", JoinedUnixMs: 1, Revoked: true, Left: true}, manual)
	r.hasHosts("new unready")
}

func TestANewRouterExpectsTheMembersOfARegionThatIsDown(t *testing.T) {
	r := withIssuer(t)
	r.regions["iad"] = noGateway
	r.issuerLists(alarm.RoleRegion, &globalv1.Host{Name: "w1", JoinedUnixMs: 1}, &globalv1.Host{Name: "evicted", JoinedUnixMs: 1})
	r.hasHosts("evicted unreachable; w1 unreachable")
	r.regions["iad"] = gateway(true)
	r.hasHosts("w1 ready")
}

func TestAStoppedNodeIsNotCalledRunningAfterItsPeerLostItsDisk(t *testing.T) {
	r := withIssuer(t)
	reach := alarm.Answered
	r.answerWith(func(t health.Target) health.Answer { return health.Answer{Reach: reach, From: t} })
	r.regions["iad"] = gateway(true, "w2 alive")
	r.finds("")
	reach = alarm.Closed
	r.regions["iad"] = func() *regionv1.StatusResponse { return &regionv1.StatusResponse{Node: "w1", Bits: 2, Gateway: true} }
	r.now = r.now.Add(time.Minute)
	r.finds("down iad/w2")
}

func TestExpiredNodesAreOnlyCounted(t *testing.T) {
	r := withIssuer(t)
	var members []string
	for i := range 300 {
		members = append(members, fleet.ShortLivedName("spot", fmt.Sprint(i))+" expired")
	}
	r.regions["iad"] = gateway(true, members...)
	f := overview.Summarize(r.round(), "")
	if iad := f.Regions[0]; iad.NodesDown != 0 || iad.NodesExpired != 300 || len(f.Nodes) != 3 {
		t.Errorf("%d nodes are listed, and the region is %+v", len(f.Nodes), iad)
	}
	if list := f.Hosts("iad", false); len(list.Hosts) != 1 || list.Expired != 300 || len(f.Hosts("iad", true).Hosts) != 301 {
		t.Errorf("the hosts are %+v", list)
	}
}

func FuzzHostList(f *testing.F) {
	for _, g := range []*globalv1.HostGroup{{Role: "region", Region: "iad"}, {Role: "region"}, {Role: "edge", Region: "iad"}, {Role: "router"}, {Omitted: true}} {
		g.Hosts = []*globalv1.Host{{Name: "w2", Address: "w1", JoinedUnixMs: 1, Follows: true}, {Name: "w1", Left: true}, {Name: "!", Unstarted: true}}
		data, _ := proto.Marshal(&globalv1.HostList{Groups: []*globalv1.HostGroup{g}})
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		r := withIssuer(t)
		r.answerWith(portClosed)
		r.regions["iad"] = gateway(true)
		r.global.Hosts = &globalv1.HostList{}
		if proto.Unmarshal(data, r.global.Hosts) == nil && (!r.lists("w1") || !r.lists("g1")) {
			t.Error("a process that answers is hidden")
		}
	})
}
