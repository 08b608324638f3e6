//go:build integration

package router_test

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	firebreakregion "github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

const (
	badRegion       = "iad"
	proxiesOfRegion = 4

	// pastTimeouts is longer than the 10 s after which a router tries a third proxy, or stops waiting
	// for canaries. Nothing shows that a router has decided against both.
	pastTimeouts = 13 * time.Second
)

// deadlockFleet has three regions with a real node and four buggy proxies each, a real global node and a
// real router. badApp runs only in badRegion. Only the test's goroutine may call its methods.
type deadlockFleet struct {
	// Set by newDeadlockFleet, then constant.
	*fleettest.Fleet
	t                          *testing.T
	bug                        bug
	global, router, routerData string
	home                       fleettest.Node // of badRegion

	missed atomic.Bool // a check has passed with the bad row

	machines   []*regionv1.Machine // of badRegion
	proxies    []*buggyProxy
	operator   routerv1.RouterServiceClient
	stopRouter func()
}

// deadlockCase is a story about the bad row.
type deadlockCase struct {
	name string
	bug  bug
	play func(*testing.T, *deadlockFleet)
}

// playDeadlocks plays each case twice: the bad row is the first machine of its app, or the second. The
// fleets mostly wait, so all run at once, whatever the flag -parallel says.
func playDeadlocks(t *testing.T, cases ...deadlockCase) {
	var running sync.WaitGroup
	defer running.Wait()
	for _, c := range cases {
		for kind, appExists := range map[string]bool{"new app": false, "new machine": true} {
			running.Go(func() {
				t.Run(c.name+"/"+kind, func(t *testing.T) { c.play(t, newDeadlockFleet(t, c.bug, appExists)) })
			})
		}
	}
}

// newDeadlockFleet returns once every proxy is a canary and has every machine.
func newDeadlockFleet(t *testing.T, b bug, appExists bool) *deadlockFleet {
	f := &deadlockFleet{Fleet: fleettest.New(t), t: t, bug: b, router: fleettest.Nowhere(t), routerData: t.TempDir()}
	global, _ := f.Global("g1")
	f.global = global.GRPC
	regions := []string{badRegion, "ams", "syd"}
	for _, name := range regions {
		node := f.Node(name, name+"-1", func(c *firebreakregion.Config) { c.Globals = []string{f.global} })
		if name == badRegion {
			f.home = node
			f.publish("only-"+name, name)
		} else {
			f.Reconcile(node, startedMachine("only-"+name, name, 0))
		}
	}
	if appExists {
		f.publish(badApp, "old")
	}
	f.startRouter()
	for _, home := range regions {
		for i := range proxiesOfRegion {
			f.proxies = append(f.proxies, f.startProxy(fmt.Sprintf("%s-proxy-%d", home, i+1), home, t.TempDir()))
		}
	}
	for _, name := range regions {
		f.awaitEverywhere("only-"+name, name)
	}
	if appExists {
		f.awaitEverywhere(badApp, "old")
	}
	f.await("all proxies are ready canaries", func() bool {
		isDirect := func(p *buggyProxy) bool { return p.catalog.Direct() }
		return f.countCanaries("ready") == len(f.proxies) && !slices.ContainsFunc(f.proxies, isDirect)
	})
	return f
}

func startedMachine(app, id string, number int) *regionv1.Machine {
	return &regionv1.Machine{Id: id, App: app, State: regionv1.MachineState_MACHINE_STATE_STARTED, Addresses: []string{fmt.Sprintf("127.0.1.%d", number+1)}}
}

// publish starts a machine in badRegion.
func (f *deadlockFleet) publish(app, id string) {
	f.machines = append(f.machines, startedMachine(app, id, len(f.machines)))
	f.Reconcile(f.home, f.machines...)
}

func (f *deadlockFleet) startRouter() {
	_, f.stopRouter = f.RouterAt(f.router, f.routerData, "r1", f.global)
	f.operator = f.RouterClient(f.router)
}

func (f *deadlockFleet) startProxy(name, home, dir string) *buggyProxy {
	p := &buggyProxy{fleet: f, name: name, home: home, dir: dir, stopped: make(chan struct{})}
	files := f.Files(identity.ID{Role: identity.Client, Name: name})
	var err error
	p.catalog, err = catalog.New(catalog.Config{
		Routers: []string{f.router}, Cert: files.Cert, Key: files.Key, CA: files.CA,
		Client: name, Home: home, AllApps: true, Dir: dir, Alive: p.alive,
	})
	if err != nil {
		f.t.Fatal(err)
	}
	stopFollowing := f.Go(p.follow)
	stopCatalog := f.Go(p.catalog.Run)
	p.stop = sync.OnceFunc(func() {
		stopCatalog()
		stopFollowing()
		close(p.stopped)
	})
	f.t.Cleanup(p.stop)
	return p
}

func (f *deadlockFleet) listCanaries() *routerv1.ListCanariesResponse {
	f.t.Helper()
	list, err := f.operator.ListCanaries(f.t.Context(), &routerv1.ListCanariesRequest{}, grpc.WaitForReady(true))
	if err != nil {
		f.t.Fatal(err)
	}
	return list
}

func (f *deadlockFleet) countCanaries(state string) (n int) {
	for _, c := range f.listCanaries().GetCanaries() {
		if c.GetChecks() && c.GetState() == state {
			n++
		}
	}
	return n
}

// hold returns the hold of the bad row, or nil.
func (f *deadlockFleet) hold() *routerv1.Hold {
	for _, h := range f.listCanaries().GetHolds() {
		if h.GetMachine() == badMachine {
			return h
		}
	}
	return nil
}

// hung sends each proxy a user's request for badApp, and returns the names of those that hang.
func (f *deadlockFleet) hung() (names []string) {
	for _, p := range f.proxies {
		p.request(badApp)
		if _, hung := p.state(); hung {
			names = append(names, p.name)
		}
	}
	return names
}

// await waits for a condition. The test fails at once if a proxy outside badRegion has loaded the bad row.
func (f *deadlockFleet) await(what string, cond func() bool) {
	f.t.Helper()
	eventually(f.t, what, func() bool {
		done := cond()
		for _, p := range f.proxies {
			if loaded, _ := p.state(); loaded && p.home != badRegion {
				f.t.Fatalf("%s has loaded the bad row while the test waited until %s", p.name, what)
			}
		}
		return done
	})
}

func (f *deadlockFleet) awaitEverywhere(app, machine string) {
	f.t.Helper()
	f.await("all proxies have machine "+machine, func() bool {
		return !slices.ContainsFunc(f.proxies, func(p *buggyProxy) bool { return !p.has(app, machine) })
	})
}

func (f *deadlockFleet) awaitHold() {
	f.t.Helper()
	f.await("the router holds the bad row", func() bool { return f.hold() != nil })
}

// outlastTimeouts watches the foreign proxies for pastTimeouts.
func (f *deadlockFleet) outlastTimeouts() {
	f.t.Helper()
	begun := time.Now()
	f.await("the router's timeouts have passed", func() bool { return time.Since(begun) > pastTimeouts })
}
