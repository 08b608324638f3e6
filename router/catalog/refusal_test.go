package catalog_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/catalog/internal/homewatch"
)

func startedAt(app, id, address string) *regionv1.Machine {
	return &regionv1.Machine{
		Id: id, App: app, State: regionv1.MachineState_MACHINE_STATE_STARTED,
		Addresses: []string{address}, Services: []*regionv1.Service{{Name: "http", Port: 8080}},
	}
}

func TestACatalogRefusesForeignAddressesAlsoAfterAColdStart(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	global, _ := f.Global("g1")
	joined := func(c *region.Config) { c.Globals = []string{global.GRPC} }
	iad := f.Node("iad", "w1", joined)
	fra := f.Node("fra", "w1", joined)
	f.Reconcile(iad, startedAt("billing", "private", "10.0.0.5"))
	f.Reconcile(fra, startedAt("shop", "overlaps", "10.0.0.5"), startedAt("shop", "public", "192.0.2.1"), startedAt("shop", "good", "10.1.0.1"))
	router, stopRouter := f.Router("r1", global.GRPC)
	cfg := homedConfig(t, f, router)
	c, stop := runHomed(t, cfg)
	awaitMachines(t, c, "billing/private shop/good")
	awaitSaved(t, cfg, catalog.LastGood, "overlaps")
	awaitSaved(t, cfg, homewatch.File, `"hosts":["127.0.0.1"]`)

	stop()
	stopRouter()
	iad.Stop()
	c, _ = runHomed(t, cfg)
	awaitMachines(t, c, "billing/private shop/good")
}

func TestAHostOfTheHomeCountsWithoutAMachineThatTheCatalogHas(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	r.Set("billing", routertest.Healthy("iad", "private", "10.0.0.5"))
	r.Set("shop", routertest.Healthy("ams", "overlaps", "10.0.0.5"), routertest.Healthy("ams", "good", "10.1.0.1"))
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, homewatch.File), []byte(`{"region":"iad","hosts":["10.0.0.5"]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	c, _ := r.Catalog(catalog.Config{Home: "iad", Dir: dir})
	c.Watch("shop")
	awaitMachines(t, c, "shop/good")
	routertest.Eventually(t, "home-address", func() (causes string) {
		for _, path := range r.Report().GetClosedPaths() {
			causes += path.GetCause()
		}
		return causes
	})
}
