package router_test

import (
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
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

// fragile watches the app web and answers each batch, until it gets a machine on trial: then it
// hangs. It closes the returned channel once it has the first list.
func fragile(t *testing.T, c routerv1.RouterServiceClient) <-chan struct{} {
	t.Helper()
	stream, err := c.Watch(t.Context(), grpc.WaitForReady(true))
	if err != nil {
		t.Fatal(err)
	}
	listed := make(chan struct{})
	signal := sync.OnceFunc(func() { close(listed) })
	go func() {
		defer signal()
		_ = stream.Send(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Hello{Hello: &routerv1.WatchHello{Answers: true, Checks: true, AnswerWithinMs: 5000}}})
		_ = stream.Send(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_AddApp{AddApp: "web"}})
		for {
			msg, err := stream.Recv()
			if err != nil || msg.GetOnTrial() {
				return
			}
			if msg.GetAppSynced() != nil {
				signal()
			}
			if end := msg.GetBatchEnd(); end != nil {
				_ = stream.Send(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Answer{Answer: &routerv1.BatchAnswer{Batch: end.GetBatch()}}})
			}
		}
	}()
	return listed
}

// heldWorld returns a router at which the app web waits, and a watcher that does not answer. Two
// proxies have got its only machine, and hang.
func heldWorld(t *testing.T) (w *world, r *router.Router, data string, silent *watcher) {
	w = newWorld(t, "iad")
	iad := w.regions["iad"]
	w.global.report("iad", "web")
	data = t.TempDir()
	c, r, _ := w.router(data, w.global.addr)
	ready(t, c, 1)
	<-fragile(t, w.dial(r, identity.Client, "p1"))
	<-fragile(t, w.dial(r, identity.Client, "p2"))
	iad.change(func() { iad.apps["web"] = []*regionv1.Machine{iad.machine("web", "bad")} })
	eventually(t, "a hold", func() bool { all := holds(t, c); return len(all) == 1 && len(all[0].GetProxies()) == 2 })
	silent = watch(t, c, "web")
	eventually(t, "the region is stale", func() bool { return silent.synced("web") != nil && silent.stands("web@iad") == "stale" })
	if silent.complete("web") || len(silent.known()) > 0 {
		t.Fatalf("during the wait: complete %t, machines %q", silent.complete("web"), silent.known())
	}
	return w, r, data, silent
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
	w, r, _, silent := heldWorld(t)
	release := func(role identity.Role, worker string) codes.Code {
		_, err := w.dial(r, role, "someone").ReleaseHold(t.Context(), &routerv1.ReleaseHoldRequest{Region: "iad", Worker: worker}, grpc.WaitForReady(true))
		return status.Code(err)
	}
	got := []codes.Code{release(identity.Client, "iad-w1"), release(identity.Operator, ""), release(identity.Operator, "iad-w2"), release(identity.Operator, "iad-w1")}
	if want := []codes.Code{codes.PermissionDenied, codes.InvalidArgument, codes.NotFound, codes.OK}; !slices.Equal(got, want) {
		t.Fatalf("releases: %v, want %v", got, want)
	}
	eventually(t, "the row has passed", func() bool { return slices.Contains(silent.known(), "iad/bad") && silent.stands("web@iad") == "live" })
}

func TestTheControlFileSwitchesCanariesOff(t *testing.T) {
	t.Parallel()
	w, r, data, silent := heldWorld(t)
	c := w.dial(r, identity.Client, "someone")
	switches(t, c, data, "no_canary = true\n")
	eventually(t, "the row has passed", func() bool { return slices.Contains(silent.known(), "iad/bad") && len(holds(t, c)) == 0 })
}

func TestARouterRemembersItsCanariesOverRestarts(t *testing.T) {
	t.Parallel()
	w, data := newWorld(t, "iad"), t.TempDir()
	w.global.report("iad", "web")
	file := filepath.Join(data, "canaries.json")
	if err := os.WriteFile(file, []byte(`[{"name":"cut off`), 0o600); err != nil {
		t.Fatal(err)
	}
	c, r, stop := w.router(data, w.global.addr)
	ready(t, c, 1)
	<-fragile(t, w.dial(r, identity.Client, "p1"))
	stop()
	const want = `[{"name":"p1","apps":["web"]}]`
	if got, err := os.ReadFile(file); string(got) != want {
		t.Fatalf("after the first run: %s, %v", got, err)
	}
	_, _, stop = w.router(data, w.global.addr)
	stop() // well within the 10 s for which it expects p1
	if got, err := os.ReadFile(file); string(got) != want {
		t.Errorf("after a run without p1: %s, %v", got, err)
	}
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
