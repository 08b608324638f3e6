package router_test

import (
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router"
)

// dial returns a client of a router with a certificate of its own.
func (w *world) dial(r *router.Router, role identity.Role, name string) routerv1.RouterServiceClient {
	w.t.Helper()
	conn, err := rpc.Dial(r.Addresses().GRPC, w.source(identity.ID{Fleet: testFleet, Role: role, Name: name}), identity.HasRole(testFleet, identity.Router))
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { _ = conn.Close() })
	return routerv1.NewRouterServiceClient(conn)
}

// hang connects a checking proxy of iad that answers no trial, and waits until the router lists it.
func hang(t *testing.T, c routerv1.RouterServiceClient) {
	t.Helper()
	stream, err := c.Watch(t.Context(), grpc.WaitForReady(true))
	if err != nil {
		t.Fatal(err)
	}
	hello := &routerv1.WatchHello{Home: "iad", Check: &routerv1.CheckState{Checks: true}}
	if err := stream.Send(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Hello{Hello: hello}}); err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Recv(); err != nil { // the router sends nothing before the proxy has joined
		t.Fatal(err)
	}
}

// held is a router at which the only machine of web waits for a proxy of its home.
type held struct {
	*world
	r       *router.Router
	data    string
	stop    func()
	foreign *watcher
}

func heldWorld(t *testing.T) *held {
	w := &held{world: newWorld(t, "iad"), data: t.TempDir()}
	iad := w.regions["iad"]
	iad.replace("web", "", "bad")
	w.global.report("iad", "web")
	var c routerv1.RouterServiceClient
	c, w.r, w.stop = w.router(w.data, w.global.addr)
	ready(t, c, 1)
	hang(t, w.dial(w.r, identity.Client, "p1"))
	w.awaitHold(t, c)
	return w
}

func (w *held) awaitHold(t *testing.T, c routerv1.RouterServiceClient) {
	t.Helper()
	w.foreign = watch(t, c, "web")
	eventually(t, "a hold", func() bool { return len(holds(t, c)) == 1 && w.foreign.stands("web@iad") == "stale" })
	if w.foreign.complete("web") || len(w.foreign.known()) > 0 {
		t.Fatalf("during the wait: complete %t, machines %q", w.foreign.complete("web"), w.foreign.known())
	}
}

// restart starts the router again without the proxy, and returns an operator's client.
func (w *held) restart(t *testing.T) routerv1.RouterServiceClient {
	t.Helper()
	w.stop()
	var c routerv1.RouterServiceClient
	c, w.r, w.stop = w.router(w.data, w.global.addr)
	w.awaitHold(t, c)
	return w.dial(w.r, identity.Operator, "someone")
}

func holds(t *testing.T, c routerv1.RouterServiceClient) []*routerv1.Hold {
	list, err := c.ListCanaries(t.Context(), &routerv1.ListCanariesRequest{}, grpc.WaitForReady(true))
	if err != nil {
		t.Fatal(err)
	}
	return list.GetHolds()
}

func TestOnlyAnOperatorReleasesAHold(t *testing.T) {
	t.Parallel()
	w := heldWorld(t)
	release := func(role identity.Role, worker string) codes.Code {
		_, err := w.dial(w.r, role, "someone").ReleaseHold(t.Context(), &routerv1.ReleaseHoldRequest{Region: "iad", Worker: worker}, grpc.WaitForReady(true))
		return status.Code(err)
	}
	got := []codes.Code{release(identity.Client, "iad-w1"), release(identity.Operator, ""), release(identity.Operator, "iad-w2"), release(identity.Operator, "iad-w1")}
	if want := []codes.Code{codes.PermissionDenied, codes.InvalidArgument, codes.NotFound, codes.OK}; !slices.Equal(got, want) {
		t.Fatalf("releases: %v, want %v", got, want)
	}
	eventually(t, "the row has passed", func() bool {
		return slices.Contains(w.foreign.known(), "iad/bad") && w.foreign.stands("web@iad") == "live"
	})
}

func TestTheControlFileSwitchesCanariesOff(t *testing.T) {
	t.Parallel()
	w := heldWorld(t)
	c := w.dial(w.r, identity.Client, "someone")
	switches(t, c, w.data, "no_canary = true\n")
	eventually(t, "the row has passed", func() bool { return slices.Contains(w.foreign.known(), "iad/bad") && len(holds(t, c)) == 0 })
}

func TestAHoldAndItsDenialOutlastRestarts(t *testing.T) {
	t.Parallel()
	w := heldWorld(t)
	operator := w.restart(t)
	if h := holds(t, operator)[0]; !slices.Equal(h.GetProxies(), []string{"p1"}) || h.GetDenied() {
		t.Errorf("after the first restart: %v", h)
	}
	deny := &routerv1.DenyHoldRequest{Region: "iad", Worker: "iad-w1", Machine: "bad"}
	if _, err := w.dial(w.r, identity.Client, "p2").DenyHold(t.Context(), deny, grpc.WaitForReady(true)); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a proxy denies a row: %v", err)
	}
	if _, err := operator.DenyHold(t.Context(), deny); err != nil {
		t.Fatal(err)
	}
	operator = w.restart(t)
	if h := holds(t, operator)[0]; !h.GetDenied() {
		t.Errorf("after the second restart: %v", h)
	}
	if _, err := operator.ReleaseHold(t.Context(), &routerv1.ReleaseHoldRequest{Region: "iad", Worker: "iad-w1", Machine: "bad"}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the row has passed", func() bool { return slices.Contains(w.foreign.known(), "iad/bad") })
}

func TestAWatchThatTheRouterEndsEndsAtOnce(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "iad")
	c, _, _ := w.router(t.TempDir(), w.global.addr)
	stream, err := c.Watch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	_ = stream.Send(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Hello{Hello: &routerv1.WatchHello{}}})
	_ = stream.Send(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_AddApp{AddApp: "no name"}})
	for err == nil {
		_, err = stream.Recv()
	}
	if status.Code(err) != codes.InvalidArgument {
		t.Errorf("the watch ended with %v", err)
	}
}
