package catalog_test

import (
	"context"
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/catalog/internal/homewatch"
	"github.com/firebreak-dev/firebreak/router/internal/scope"
)

// runOnly makes a node's worker run one machine of an app, and no other.
func runOnly(t *testing.T, node fleettest.Node, app, id string) {
	t.Helper()
	conn, err := rpc.DialSocket(node.Socket)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	m := &regionv1.Machine{Id: id, App: app, State: regionv1.MachineState_MACHINE_STATE_STARTED, Addresses: []string{"192.0.2." + id}}
	fleettest.Eventually(t, "the node takes the list", func() bool {
		list, err := regionv1.NewRegionServiceClient(conn).Reconcile(t.Context())
		if err == nil {
			_ = list.Send(&regionv1.ReconcileRequest{Part: &regionv1.ReconcileRequest_Machine{Machine: m}})
			_, err = list.CloseAndRecv()
		}
		return err == nil
	})
}

func homedConfig(t *testing.T, f *fleettest.Fleet, router string) catalog.Config {
	files := f.Files(identity.ID{Role: identity.Client, Name: "e1"})
	return catalog.Config{Routers: []string{router}, Cert: files.Cert, Key: files.Key, CA: files.CA, Home: "iad", AllApps: true, Dir: t.TempDir()}
}

func runHomed(t *testing.T, cfg catalog.Config) (_ *catalog.Client, stop func()) {
	t.Helper()
	c, err := catalog.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return c, routertest.Run(t, c.Run)
}

// awaitMachines waits until a catalog serves exactly these machines, each as APP/ID.
func awaitMachines(t *testing.T, c *catalog.Client, want string) {
	t.Helper()
	routertest.Eventually(t, want, func() string {
		var got []string
		for _, app := range c.Apps() {
			if view, _ := c.Lookup(app); view.Whole {
				for _, e := range view.Endpoints {
					got = append(got, app+"/"+e.Machine)
				}
			}
		}
		return strings.Join(got, " ")
	})
}

func awaitSaved(t *testing.T, cfg catalog.Config, file, text string) {
	t.Helper()
	fleettest.Eventually(t, file+" has "+text, func() bool {
		data, _ := os.ReadFile(filepath.Join(cfg.Dir, file))
		return strings.Contains(string(data), text)
	})
}

func relayTo(t *testing.T, f *fleettest.Fleet, address string) *link.Relay {
	t.Helper()
	relay, err := link.OpenRelay(t.Context(), address, 0)
	if err != nil {
		t.Fatal(err)
	}
	f.Go(func(ctx context.Context) error {
		relay.Run(ctx)
		return nil
	})
	return relay
}

func TestAHomedCatalogPassesARouterThatCannotReachItsHome(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	global, _ := f.Global("g1")
	listen := fleettest.Nowhere(t)
	w1 := f.Node("iad", "w1", func(c *region.Config) {
		c.GRPC = listen
		c.Globals = []string{global.GRPC}
		c.GRPCAdvertise = fleettest.Nowhere(t)
	})
	runOnly(t, w1, "web", "1")
	router, _ := f.Router("r1", global.GRPC)
	cfg := homedConfig(t, f, router)
	cfg.HomeNodes = []string{listen}
	c, _ := runHomed(t, cfg)
	awaitSaved(t, cfg, homewatch.File, `"from_router":["`)
	runOnly(t, w1, "web", "2")
	awaitMachines(t, c, "web/2")
	until(t, c, "the ready node accounts for the only region", func(v catalog.View) bool { return v.Complete && v.Age == 0 })
}

func TestAHomedCatalogNeedsNothingOutsideItsRegion(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	global, _ := f.Global("g1")
	w1 := f.Node("iad", "w1", func(c *region.Config) { c.Globals = []string{global.GRPC} })
	runOnly(t, w1, "web", "1")
	router, _ := f.Router("r1", global.GRPC)
	relay := relayTo(t, f, router)
	cfg := homedConfig(t, f, relay.Addr())
	c, stop := runHomed(t, cfg)
	awaitMachines(t, c, "web/1")
	awaitSaved(t, cfg, homewatch.File, w1.GRPC)

	relay.Silence()
	begun := time.Now()
	runOnly(t, w1, "web", "2")
	awaitMachines(t, c, "web/2")
	t.Logf("the first deploy after the router vanished took %v", time.Since(begun))
	runOnly(t, w1, "api", "3")
	awaitMachines(t, c, "api/3")
	awaitSaved(t, cfg, catalog.LastGood, "192.0.2.3")
	stop()

	runOnly(t, w1, "db", "4")
	returned := make(chan struct{})
	cfg.RouterList = func() ([]string, <-chan struct{}) {
		select {
		case <-returned:
			return []string{router}, nil
		default:
			return nil, returned
		}
	}
	c, _ = runHomed(t, cfg)
	awaitMachines(t, c, "db/4")
	close(returned)
	routertest.Eventually(t, true, func() bool {
		view, _ := c.Lookup("db")
		if len(view.Endpoints) != 1 {
			t.Fatalf("at the router's return: %+v", view)
		}
		return view.Complete && !c.Direct()
	})
}

func TestAnEdgesCheckWaitsForTheRowsOnTrial(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	w1 := f.Node("iad", "w1", nil)
	cfg := homedConfig(t, f, fleettest.Nowhere(t))
	cfg.HomeNodes = []string{w1.GRPC}
	var checkedUpTo atomic.Uint64
	cfg.Alive = func(ctx context.Context) error {
		if slices.Contains(catalog.AppsOnTrial(ctx), "api") {
			cursor, _ := scope.Of(ctx)
			checkedUpTo.Store(cursor)
		}
		return nil
	}
	c, _ := runHomed(t, cfg)
	runOnly(t, w1, "web", "1")
	awaitMachines(t, c, "web/1")
	_, _, before := c.ChangedApps(0)
	runOnly(t, w1, "api", "2")
	fleettest.Eventually(t, "a check waits for the deploy", func() bool { return catalog.Cursor(checkedUpTo.Load()) > before })
}

// checksOf counts the checks that have had an app on trial.
func checksOf(app string, count *atomic.Int32) func(context.Context) error {
	return func(ctx context.Context) error {
		if slices.Contains(catalog.AppsOnTrial(ctx), app) {
			count.Add(1)
		}
		return nil
	}
}

func TestARouterThatTheProxyDoesNotFollowHearsOfItsTrials(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	global, _ := f.Global("g1")
	w1 := f.Node("iad", "w1", func(c *region.Config) { c.Globals = []string{global.GRPC} })
	runOnly(t, w1, "web", "1")
	followed, _ := f.Router("r1", global.GRPC)
	other, _ := f.Router("r2", global.GRPC)
	var checks atomic.Int32
	cfg := homedConfig(t, f, followed)
	cfg.AllApps = false // it loads apps on demand
	cfg.Alive = checksOf("api", &checks)
	runHomed(t, cfg)
	operator := f.RouterClient(other)
	fleettest.Eventually(t, "the other router knows the proxy", func() bool {
		got, _ := operator.ListCanaries(t.Context(), &routerv1.ListCanariesRequest{})
		return len(got.GetCanaries()) == 1
	})
	files := f.Files(identity.ID{Role: identity.Client, Name: "abroad"})
	abroad, _ := runHomed(t, catalog.Config{Routers: []string{other}, Cert: files.Cert, Key: files.Key, CA: files.CA, AllApps: true})
	awaitMachines(t, abroad, "web/1")
	runOnly(t, w1, "api", "2")
	awaitMachines(t, abroad, "api/2")
	if n := checks.Load(); n < 2 {
		t.Errorf("the row went abroad after %d checks", n)
	}
}

func TestAMachineIsServedOnlyAfterItsSecondCheck(t *testing.T) {
	t.Parallel()
	for name, allApps := range map[string]bool{"all apps": true, "apps on demand": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := fleettest.New(t)
			w1 := f.Node("iad", "w1", nil)
			var checks atomic.Int32
			cfg := homedConfig(t, f, fleettest.Nowhere(t))
			cfg.HomeNodes = []string{w1.GRPC}
			cfg.AllApps = allApps
			cfg.Alive = checksOf("web", &checks)
			runHomed(t, cfg)
			conn, err := rpc.DialSocket(w1.Socket)
			must(t, err)
			defer conn.Close()
			runOnly(t, w1, "web", "1")
			ask := &regionv1.AskEdgesRequest{Question: &regionv1.EdgeQuestion{App: "web", Worker: "w1", Ids: []string{"1"}}}
			fleettest.Eventually(t, "the proxy lets the wait end", func() bool {
				got, _ := regionv1.NewRegionServiceClient(conn).AskEdges(t.Context(), ask)
				return slices.ContainsFunc(got.GetAnswers(), func(a *regionv1.EdgeAnswer) bool { return a.GetDone() || a.GetUnconcerned() })
			})
			if n := checks.Load(); n != 2 {
				t.Errorf("the wait has ended after %d checks", n)
			}
		})
	}
}

func TestAHomedCatalogFollowsReplacedNodes(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	w1 := f.Node("iad", "w1", nil)
	cfg := homedConfig(t, f, fleettest.Nowhere(t))
	cfg.HomeNodes = []string{w1.GRPC}
	cfg.AllApps = false
	c, _ := runHomed(t, cfg)
	w2 := f.Node("iad", "w2", func(c *region.Config) { c.Seeds = []string{w1.Gossip} })
	awaitSaved(t, cfg, homewatch.File, w2.GRPC)
	w1.Stop()
	runOnly(t, w2, "web", "1")
	c.Watch("web")
	awaitMachines(t, c, "web/1")
	runOnly(t, w2, "web", "2")
	awaitMachines(t, c, "web/2")
}

func TestAHomedCatalogTrustsOnlyGuardedNodesOfItsHome(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	cfg := homedConfig(t, f, fleettest.Nowhere(t))
	cfg.HomeNodes = []string{f.Node("ams", "w1", nil).GRPC, f.Node("iad", "w2", nil).GRPC}
	released := make(chan struct{}, 1000)
	cfg.Guard = func(chain []*x509.Certificate, disconnect func()) func() {
		if id, _ := identity.FromCertificate(chain[0]); id.Region != "iad" {
			t.Errorf("connected to %v", id)
		}
		disconnect()
		return func() { released <- struct{}{} }
	}
	runHomed(t, cfg)
	for range 3 {
		routertest.Receive(t, released)
	}
}
