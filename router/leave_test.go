package router_test

import (
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	globalnode "github.com/firebreak-dev/firebreak/global"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router"
	"github.com/firebreak-dev/firebreak/router/edge"
)

// learned is a list of addresses that a test changes. It is never empty.
type learned struct{ atomic.Pointer[[]string] }

func (l *learned) set(addresses ...string) *learned { l.Store(&addresses); return l }

func (l *learned) get() ([]string, <-chan struct{}) { return *l.Load(), nil }

// member is a real router with its identity.
type member struct {
	t       *testing.T
	source  *identity.Source
	address string
	stop    func()
}

func startMember(t *testing.T, f *fleettest.Fleet, name string, globals network.Addresses) member {
	source := f.Source(identity.ID{Role: identity.Router, Name: name})
	r, err := router.New(t.Context(), router.Config{
		Fleet: fleettest.Name, Node: fleet.Worker(name), Identity: source, Data: t.TempDir(), GRPC: "127.0.0.1:0",
		LearnedGlobals: globals, Version: "test",
	})
	if err != nil {
		t.Fatal(err)
	}
	return member{t, source, r.Addresses().GRPC, f.Go(r.Run)}
}

func (m member) as(caller *identity.Source) routerv1.RouterServiceClient {
	conn, err := rpc.Dial(m.address, caller, identity.HasRole(fleettest.Name, identity.Router))
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { _ = conn.Close() })
	return routerv1.NewRouterServiceClient(conn)
}

// awaitRoster waits until a router expects these processes, all of them alive, and has no alarm.
func awaitRoster(t *testing.T, r routerv1.RouterServiceClient, want string) {
	t.Helper()
	fleettest.Eventually(t, "the roster is "+want, func() bool {
		answer, err := r.Fleet(t.Context(), &routerv1.FleetRequest{Edges: true})
		var names []string
		for _, p := range answer.GetProcesses() {
			names = append(names, p.GetName()+strings.TrimPrefix(p.GetState(), "alive"))
		}
		slices.Sort(names)
		// A router is not ready in a fleet without regions, and the host's disk may be slow.
		gone := func(t *routerv1.Trouble) bool { return t.GetKind() != "node-unready" && t.GetKind() != "disk-slow" }
		return err == nil && strings.Join(names, " ") == want && !slices.ContainsFunc(answer.GetTroubles(), gone)
	})
}

func forget(t *testing.T, r routerv1.RouterServiceClient, role, name string) codes.Code {
	_, err := r.Forget(t.Context(), &routerv1.ForgetRequest{Role: role, Name: name}, grpc.WaitForReady(true))
	return status.Code(err)
}

func TestAProcessMayForgetOnlyItself(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	r := startMember(t, f, "r1", nil)
	for _, tt := range []struct {
		caller     identity.ID
		role, name string
	}{
		{identity.ID{Role: identity.Client, Name: "a"}, "edge", "b"},
		{identity.ID{Role: identity.Client, Name: "a"}, "router", "a"},
		{identity.ID{Role: identity.Router, Name: "a"}, "global", "a"},
		{identity.ID{Role: identity.Global, Name: "a"}, "global", "b"},
		{identity.ID{Role: identity.Node, Region: "iad", Name: "a"}, "region", "a"},
	} {
		if got := forget(t, r.as(f.Source(tt.caller)), tt.role, tt.name); got != codes.PermissionDenied {
			t.Errorf("%v forgets %s %s: %v", tt.caller, tt.role, tt.name, got)
		}
	}
	global := f.Source(identity.ID{Role: identity.Global, Name: "a"})
	if got := forget(t, r.as(global), "global", "a"); got != codes.NotFound {
		t.Errorf("an unknown global node forgets itself: %v", got)
	}
	web := &http.Transport{TLSClientConfig: global.Client(identity.HasRole(fleettest.Name, identity.Router), "http/1.1")}
	answer, err := (&http.Client{Transport: web}).Get("https://" + r.address + "/api/v1/fleet")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusForbidden {
		t.Errorf("a global node uses the HTTP API: status %d", answer.StatusCode)
	}
}

// The router's first list has only an address at which nothing answers.
func TestRoutersAndEdgesFollowTheirListsAndLeaveNoAlarm(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	g1 := f.Source(identity.ID{Role: identity.Global, Name: "g1"})
	g, err := globalnode.New(t.Context(), globalnode.Config{
		Fleet: fleettest.Name, Node: "g1", Identity: g1, Data: t.TempDir(), Gossip: "127.0.0.1:0", GRPC: "127.0.0.1:0",
	})
	if err != nil {
		t.Fatal(err)
	}
	f.Go(g.Run)
	globals := new(learned).set(fleettest.Nowhere(t))
	r1, r2 := startMember(t, f, "r1", globals.get), startMember(t, f, "r2", globals.get)
	routers, e1 := new(learned).set(r2.address), f.Source(identity.ID{Role: identity.Client, Name: "e1"})
	e, err := edge.New(edge.Config{Identity: e1, LearnedRouters: routers.get, Version: "test"})
	if err != nil {
		t.Fatal(err)
	}
	f.Go(e.Run)
	operator := r1.as(f.Source(identity.ID{Role: identity.Operator, Name: "me"}))
	globals.set(g.Addresses().GRPC)
	awaitRoster(t, operator, "e1 g1 r1 r2")

	// r2 and e1 go on running. Each is forgotten once it is revoked.
	routers.set(r2.address, r1.address)
	revoked := map[identity.Holder]bool{r2.source.Holder(): true}
	for _, s := range []*identity.Source{e1, r1.source, g1} {
		s.SetRevoked(revoked)
	}
	fleettest.Eventually(t, "the edge has moved to r1", func() bool {
		s, _ := operator.Status(t.Context(), &routerv1.StatusRequest{})
		return len(s.GetEdgeReports()) == 1
	})
	fleettest.Eventually(t, "r2 is forgotten", func() bool { return forget(t, operator, "router", "r2") == codes.OK })
	awaitRoster(t, operator, "e1 g1 r1")
	r1.source.SetRevoked(map[identity.Holder]bool{r2.source.Holder(): true, e1.Holder(): true})
	fleettest.Eventually(t, "e1 is forgotten", func() bool { return forget(t, operator, "edge", "e1") == codes.OK })
	awaitRoster(t, operator, "g1 r1")
}
