//go:build integration

package e2e

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"
	"github.com/firebreak-dev/firebreak/internal/testkit/diskfault"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// newWorldOnFaultyDisk starts a fleet of processes that share a disk whose calls can be slow.
func newWorldOnFaultyDisk(t *testing.T) (*world, *diskfault.Disk) {
	t.Helper()
	need.Program(t, "gcc")
	binary, err := gobuild.Program(t.Context(), "cmd/firebreak")
	if err != nil {
		t.Fatal(err)
	}
	disk, err := diskfault.New(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, pair := range disk.Env() {
		key, value, _ := strings.Cut(pair, "=")
		t.Setenv(key, value)
	}
	spec := devfleet.Spec{Regions: []fleet.Region{"iad"}, Workers: 2, Globals: 1, Routers: 1}
	return openWorld(t, real.Config{Spec: spec, Processes: true, Binary: binary}), disk
}

// A node can report a slow disk only if its status does not wait for that disk.
func TestStatusAnswersWhileAnFsyncIsSlow(t *testing.T) {
	const slow = 8 * time.Second
	w, disk := newWorldOnFaultyDisk(t)
	node, global := w.Plan().In("iad")[0], w.Plan().Of(devfleet.Global)[0]
	if err := disk.Set(diskfault.Rule{Call: "sync"}.Slow(slow)); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = disk.Set() }() // so that the nodes stop quickly
	start := time.Now()
	var writes errgroup.Group
	writes.Go(func() error {
		machine := &regionv1.Machine{Id: "m1", App: "web", State: regionv1.MachineState_MACHINE_STATE_STARTED}
		_, err := w.Daemon(node).Publish(t.Context(), &regionv1.PublishRequest{Machines: []*regionv1.Machine{machine}})
		return err
	})
	writes.Go(func() error {
		_, err := globalv1.NewOperatorServiceClient(w.Conn(global)).DrainRegion(t.Context(), &globalv1.DrainRegionRequest{Region: "iad"})
		return err
	})
	stop := w.Repeat(100*time.Millisecond, func(ctx context.Context) error {
		ask, cancel := context.WithTimeout(ctx, slow/2)
		defer cancel()
		_, regionErr := w.Region(node).Status(ask, &regionv1.StatusRequest{Nodes: true})
		_, globalErr := w.Global(global).Status(ask, &globalv1.StatusRequest{})
		if errors.Join(regionErr, globalErr) != nil && ctx.Err() == nil {
			t.Errorf("status of the region node: %v; of the global node: %v", regionErr, globalErr)
		}
		return nil
	})
	defer stop()
	if err := writes.Wait(); err != nil || time.Since(start) < slow {
		t.Errorf("the writes took %v, want %v or more: %v", time.Since(start), slow, err)
	}
}
