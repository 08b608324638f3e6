package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/lab/real"

	"github.com/firebreak-dev/firebreak/internal/lab"

	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// startCatalog runs an edge's catalog that follows app.
func (w *world) startCatalog(app string) *catalog.Client {
	w.t.Helper()
	c, err := catalog.New(catalog.Config{Routers: w.Plan().Addresses(lab.Router), Client: "edge", Fleet: lab.FleetName, TLS: w.EdgeTLS()})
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
	directory := w.Global(w.Plan().Of(lab.Global)[0])
	w.until("7 report and 8 directory", func(ctx context.Context) error {
		answer, err := directory.Lookup(ctx, &globalv1.LookupRequest{App: "web"})
		if err == nil && (len(answer.GetRegions()) != 1 || answer.GetRegions()[0].GetClass() != 1) {
			err = fmt.Errorf("regions %v", answer.GetRegions())
		}
		return err
	})
	routes := w.Router(w.Plan().Of(lab.Router)[0])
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

// TestWorkerDaemonOfTheGuide runs the guide's program against a node: what it
// is told, and what it remembers over its own restart, is what is published.
func TestWorkerDaemonOfTheGuide(t *testing.T) {
	w := newWorld(t, 1, "iad")
	program, err := real.Build(t.Context(), "deploy/examples/workerd")
	if err != nil {
		t.Fatal(err)
	}
	socket, db := w.Socket(w.Plan().In("iad")[0]), filepath.Join(t.TempDir(), "workerd.db")
	talk := func(lines ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), program, "--socket", socket, "--db", db)
		cmd.Stdin = strings.NewReader(strings.Join(lines, "\n"))
		if out, err := cmd.CombinedOutput(); err != nil || strings.Count(string(out), "the node is up to date") != len(lines) {
			t.Fatalf("workerd: %v\n%s", err, out)
		}
	}
	talk(`{"id": "a", "app": "web", "addresses": ["192.0.2.1"], "services": [{"name": "main", "port": 80}]}`,
		`{"id": "b", "app": "web", "addresses": ["192.0.2.2"], "state": "MACHINE_STATE_STARTED"}`)
	talk("-a")
	w.until("only b is left", func(ctx context.Context) error {
		ids, err := machines(ctx, w.Daemon(w.Plan().In("iad")[0]), "web")
		if err == nil && strings.Join(ids, " ") != "b" {
			err = fmt.Errorf("machines %v", ids)
		}
		return err
	})
}

// TestWorkerDaemonsHandAMachineOver has one run of the guide's program take a machine
// over from another, which stops its copy.
func TestWorkerDaemonsHandAMachineOver(t *testing.T) {
	w := newWorld(t, 2, "iad")
	program, err := real.Build(t.Context(), "deploy/examples/workerd")
	if err != nil {
		t.Fatal(err)
	}
	tell := map[string]io.Writer{}
	nodes, dir := w.Plan().In("iad"), t.TempDir()
	for _, n := range nodes {
		cmd := exec.CommandContext(t.Context(), program, "--socket", w.Socket(n), "--db", filepath.Join(dir, string(n.Name)))
		cmd.Stderr = os.Stderr
		in, err := cmd.StdinPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = in.Close(); _ = cmd.Wait() })
		tell[string(n.Name)] = in
	}
	const machine = `{"id": "a", "app": "web", "addresses": ["192.0.2.1"]}`
	alone := func(worker string) {
		t.Helper()
		w.until(worker+" alone has it", func(ctx context.Context) error {
			for _, asked := range nodes {
				got, err := w.Daemon(asked).GetMachine(ctx, &regionv1.GetMachineRequest{Id: "a"})
				if err != nil {
					return err
				}
				if all := got.GetClaims(); len(all) != 1 || all[0].GetWorker() != worker || !all[0].GetRoutable() {
					return fmt.Errorf("%v shows %v", asked, all)
				}
			}
			return nil
		})
	}
	for i, step := range []struct{ worker, line string }{{"iad-1", machine}, {"iad-2", "+" + machine}, {"iad-1", "+" + machine}} {
		if _, err := fmt.Fprintln(tell[step.worker], step.line); err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
		alone(step.worker)
	}
}

func machines(ctx context.Context, c regionv1.RegionServiceClient, app string) ([]string, error) {
	stream, err := c.ListMachines(ctx, &regionv1.ListMachinesRequest{App: app})
	if err != nil {
		return nil, err
	}
	var ids []string
	for {
		answer, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return ids, nil
		}
		if err != nil {
			return nil, err
		}
		for _, m := range answer.GetMachines() {
			ids = append(ids, m.GetId())
		}
	}
}
