//go:build integration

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

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// TestWorkerDaemonOfTheGuide runs the guide's program against a node: what it
// is told, and what it remembers over its own restart, is what is published.
func TestWorkerDaemonOfTheGuide(t *testing.T) {
	w := newWorld(t, 1, "iad")
	program, err := gobuild.Program(t.Context(), "deploy/examples/workerd")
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
	program, err := gobuild.Program(t.Context(), "deploy/examples/workerd")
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

// TestWorkerDaemonsMoveAMachineToAnotherRegion moves a machine with the guide's program, which
// imports only supported packages, while a catalog watches it.
func TestWorkerDaemonsMoveAMachineToAnotherRegion(t *testing.T) {
	w := newWorld(t, 1, "iad", "ams")
	program, err := gobuild.Program(t.Context(), "deploy/examples/workerd")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	tell := func(region fleet.Region, line string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), program, "--socket", w.Socket(w.Plan().In(region)[0]), "--db", filepath.Join(dir, string(region)))
		cmd.Stdin = strings.NewReader(line)
		cmd.Stderr = os.Stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s in %s: %v", line, region, err)
		}
		return string(out)
	}
	edge := w.startCatalog("web")
	servedOnlyBy := func(region string) {
		t.Helper()
		w.until("only "+region+" serves", func(context.Context) error {
			if view, _ := edge.Lookup("web"); len(view.Endpoints) != 1 || view.Endpoints[0].Region != region {
				return fmt.Errorf("view %+v", view)
			}
			return nil
		})
	}
	const machine = `"id": "a", "app": "web", "addresses": ["192.0.2.1"], "services": [{"port": 80}]`
	tell("iad", "{"+machine+"}")
	servedOnlyBy("iad")

	var epoch int
	if _, err := fmt.Sscanf(tell("iad", ">a ams/ams-1"), "epoch %d", &epoch); err != nil {
		t.Fatal(err)
	}
	tell("ams", fmt.Sprintf(`+{%s, "above": %d}`, machine, epoch))
	servedOnlyBy("ams") // although iad still lists its copy
	tell("iad", "-a")
	servedOnlyBy("ams")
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
