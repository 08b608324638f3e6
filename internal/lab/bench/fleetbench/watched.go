package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func millionWatched(ctx context.Context, r *bench.Run) error {
	return watched(ctx, r, directorySize{regions: 64, regionsOfApp: 64, apps: r.Scaled(15_625), steady: 30 * time.Second})
}

// watched measures a router with one client that watches every app. Each pair has one machine.
func watched(ctx context.Context, r *bench.Run, size directorySize) error {
	f, err := startDirectoryFleet(ctx, r, size)
	if err != nil {
		return err
	}
	_, before, err := f.usages()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := f.watchAll(ctx); err != nil {
		return err
	}
	_, listed, err := f.usages()
	if err != nil {
		return err
	}
	r.Note("a new client gets all machines: %.1f s; the router takes %.1f s of CPU, and has %.0f MB",
		listed.at.Sub(before.at).Seconds(), (listed.cpu - before.cpu).Seconds(), listed.memoryMB)
	rested := listed
	for err == nil && rested.at.Sub(listed.at) < size.steady {
		err = backoff.Wait(ctx, size.steady/30)
		var readErr error
		_, rested, readErr = f.usages()
		err = errors.Join(err, readErr)
	}
	r.Note("afterwards: router %s", rested.rates(listed))
	r.Count(fmt.Sprintf("%d watched pairs: peak memory of the router", f.pairs), f.routerMB, "MB", bench.AtMost(2000))
	return err
}

// watchAll begins a watch of all apps that lasts until ctx ends. It returns once it has a machine
// of each pair.
func (f *directoryFleet) watchAll(ctx context.Context) error {
	stream, err := f.Router(f.router).Watch(ctx)
	if err != nil {
		return err
	}
	hello := &routerv1.WatchHello{Client: "bench", AllApps: true}
	if err := stream.Send(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Hello{Hello: hello}}); err != nil {
		return err
	}
	for machines := 0; machines < f.pairs; {
		msg, err := stream.Recv()
		if err != nil {
			return fmt.Errorf("watch after %d of %d machines: %w", machines, f.pairs, err)
		}
		if msg.GetMachine() != nil {
			machines++
		}
	}
	return nil
}
