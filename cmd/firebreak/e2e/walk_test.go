package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"

	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// startCatalog runs an edge's catalog that follows app.
func (w *world) startCatalog(app string) *catalog.Client {
	w.t.Helper()
	c, err := catalog.New(catalog.Config{Routers: w.Plan().Addresses(devfleet.Router), Client: "edge", Fleet: devfleet.FleetName, TLS: w.EdgeTLS()})
	if err != nil {
		w.t.Fatal(err)
	}
	c.Watch(app)
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- c.Run(ctx) }()
	w.t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			w.t.Errorf("catalog: %v", err)
		}
	})
	return c
}

// TestWalkOfOneUpdate takes one machine from a worker's daemon to an edge's
// catalog, and off again; its failure names the step.
func TestWalkOfOneUpdate(t *testing.T) {
	w := newWorld(t, 3, "iad")
	edge := w.startCatalog("web")
	nodes := w.Plan().In("iad")
	daemon := w.Daemon(nodes[2])

	machine := &regionv1.Machine{Id: "m-1", App: "web", State: regionv1.MachineState_MACHINE_STATE_STARTED,
		Addresses: []string{"192.0.2.1"}, Services: []*regionv1.Service{{Name: "http", Port: 8080}}}
	var written *regionv1.Written
	w.until("1 publish, 2 commit at the worker", func(ctx context.Context) error {
		answer, err := daemon.Publish(ctx, &regionv1.PublishRequest{Machines: []*regionv1.Machine{machine}})
		if err == nil {
			written = answer.GetWritten()
		}
		return err
	})
	if len(written.GetPoints()) != 1 || written.GetChanged() != 1 {
		t.Fatalf("step failed: 2 commit at the worker: answer %v", written)
	}
	w.until("3 push and 4 apply at every node of the region", func(ctx context.Context) error {
		answer, err := daemon.Wait(ctx, &regionv1.WaitRequest{Points: written.GetPoints(), Scope: regionv1.WaitScope_WAIT_SCOPE_REGION, TimeoutMs: 5000})
		if err == nil && !answer.GetReached() {
			err = fmt.Errorf("lacks %v", answer.GetLacks())
		}
		return err
	})
	for _, n := range nodes {
		w.until("4 visible at "+n.String(), func(ctx context.Context) error {
			answer, err := w.Daemon(n).GetMachine(ctx, &regionv1.GetMachineRequest{Id: "m-1"})
			if err == nil && (len(answer.GetClaims()) != 1 || !answer.GetClaims()[0].GetRoutable()) {
				err = fmt.Errorf("claims %v", answer.GetClaims())
			}
			return err
		})
	}
	directory := w.Global(w.Plan().Of(devfleet.Global)[0])
	w.until("7 report and 8 directory", func(ctx context.Context) error {
		answer, err := directory.Lookup(ctx, &globalv1.LookupRequest{App: "web"})
		if err == nil && (len(answer.GetRegions()) != 1 || answer.GetRegions()[0].GetClass() != 1) {
			err = fmt.Errorf("regions %v", answer.GetRegions())
		}
		return err
	})
	routes := w.Router(w.Plan().Of(devfleet.Router)[0])
	w.until("9 router's copy of the directory", func(ctx context.Context) error {
		list, err := routes.ListRegions(ctx, &routerv1.ListRegionsRequest{})
		for _, r := range list.GetRegions() {
			if r.GetRegion() == "iad" && r.GetApps() > 0 {
				return nil
			}
		}
		return fmt.Errorf("regions %v, %v", list.GetRegions(), err)
	})
	w.until("9 router, complete", func(ctx context.Context) error { return lookup(ctx, routes, "web", "iad") })
	w.until("10 catalog", func(context.Context) error {
		view, ok := edge.Lookup("web")
		if !ok || len(view.Endpoints) != 1 || view.Endpoints[0].Machine != "m-1" || !view.Complete {
			return fmt.Errorf("view %+v, %v", view, ok)
		}
		return nil
	})

	w.until("back: withdraw", func(ctx context.Context) error {
		_, err := daemon.Withdraw(ctx, &regionv1.WithdrawRequest{Ids: []string{"m-1"}})
		return err
	})
	w.until("back: gone from the catalog", func(context.Context) error {
		if view, _ := edge.Lookup("web"); len(view.Endpoints) > 0 {
			return fmt.Errorf("view %+v", view)
		}
		return nil
	})
	w.until("back: gone from the directory after the hold", func(ctx context.Context) error { return lookup(ctx, routes, "web") })
	w.until("back: the ended row is deleted once settled", func(ctx context.Context) error {
		answer, err := daemon.GetMachine(ctx, &regionv1.GetMachineRequest{Id: "m-1"})
		if err == nil && len(answer.GetClaims()) > 0 {
			err = fmt.Errorf("claims %v", answer.GetClaims())
		}
		return err
	})
}

// lookup asks a router and reports an answer that is not complete or names
// other regions.
func lookup(ctx context.Context, c routerv1.RouterServiceClient, app string, want ...string) error {
	answer, err := c.Lookup(ctx, &routerv1.LookupRequest{App: app})
	if err != nil {
		return err
	}
	var got []string
	for _, r := range answer.GetRegions() {
		got = append(got, r.GetRegion())
	}
	if !answer.GetComplete() || strings.Join(got, " ") != strings.Join(want, " ") {
		return fmt.Errorf("regions %v, complete %v, coverage %v", got, answer.GetComplete(), answer.GetCoverage())
	}
	return nil
}
