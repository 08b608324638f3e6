package fleetbench

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/load/openloop"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

type regionClient = regionv1.RegionServiceClient

// updater changes machines of a worker, and waits until some places show the updates.
type updater struct {
	worker  regionClient
	apps    int64 // whose machines change
	places  []arrivals
	updates atomic.Int64
}

// arrivals has a channel of time.Time for each address that a place should show. Each
// update gives its machine an address that no other machine has.
type arrivals struct{ sync.Map }

// update changes a machine, and returns when each place showed it.
func (u *updater) update(ctx context.Context) ([]time.Time, error) {
	n := u.updates.Add(1)
	m := machineOf(appName(int(n%u.apps)), fmt.Sprint("m", n%(100*u.apps)), n)
	coming := make([]chan time.Time, len(u.places))
	for i := range coming {
		coming[i] = make(chan time.Time, 1)
		u.places[i].Store(m.Addresses[0], coming[i])
	}
	if err := publish(ctx, u.worker, m); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	times := make([]time.Time, len(coming))
	for i, c := range coming {
		select {
		case times[i] = <-c:
		case <-ctx.Done():
			return nil, fmt.Errorf("an update did not come to place %d: %w", i, ctx.Err())
		}
	}
	return times, nil
}

// latencies makes updates at a rate for ten seconds, and returns the milliseconds that they
// took to each place.
func (u *updater) latencies(ctx context.Context, rate float64) ([][]float64, error) {
	var mu sync.Mutex // guards all
	all := make([][]float64, len(u.places))
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	cfg := openloop.Config{Rate: rate, Duration: 10 * time.Second, All: true}
	_, err := offer(ctx, cfg, func(ctx context.Context, _ uint64, due time.Time) error {
		times, err := u.update(ctx)
		if err != nil {
			fail(err) // or each further update could wait for its timeout
		}
		mu.Lock()
		defer mu.Unlock()
		for i, at := range times {
			all[i] = append(all[i], 1000*at.Sub(due).Seconds())
		}
		return err
	})
	return all, cmp.Or(context.Cause(ctx), err)
}

// show reports addresses that a place shows.
func (a *arrivals) show(addresses []string) {
	for _, address := range addresses {
		if c, ok := a.LoadAndDelete(address); ok {
			c.(chan time.Time) <- time.Now()
		}
	}
}

// follow reports the machines of a watch until it ends.
func follow[Event interface{ GetMachine() *regionv1.Machine }](a *arrivals, receive func() (Event, error)) {
	for {
		event, err := receive()
		if err != nil {
			return // an update that is awaited does not come then
		}
		a.show(event.GetMachine().GetAddresses())
	}
}

func appName(i int) string { return fmt.Sprintf("app-%04d", i) }

// machineOf returns a machine of an app with address number n.
func machineOf(app, id string, n int64) *regionv1.Machine {
	address := fmt.Sprintf("10.%d.%d.%d", n>>16&0xff, n>>8&0xff, n&0xff)
	return &regionv1.Machine{
		Id: id, App: app, State: regionv1.MachineState_MACHINE_STATE_STARTED, Addresses: []string{address},
	}
}

// publish has a worker's daemon write machines, each of which has to change.
func publish(ctx context.Context, daemon regionClient, machines ...*regionv1.Machine) error {
	answer, err := daemon.Publish(ctx, &regionv1.PublishRequest{Machines: machines})
	if err == nil && int(answer.GetWritten().GetChanged()) != len(machines) {
		err = fmt.Errorf("%d of %d machines changed", answer.GetWritten().GetChanged(), len(machines))
	}
	return err
}

// watchApps opens a watch of the first apps at a region node, and returns once it has all
// that there is.
func watchApps(ctx context.Context, node regionClient, apps int) (regionv1.RegionService_WatchClient, error) {
	stream, err := node.Watch(ctx)
	if err != nil {
		return nil, err
	}
	go func() { // if it fails, so does Recv
		hello := &regionv1.WatchHello{Client: "bench"}
		_ = stream.Send(&regionv1.WatchRequest{Part: &regionv1.WatchRequest_Hello{Hello: hello}})
		for i := range apps {
			add := &regionv1.WatchInterest{Id: uint64(i + 1), What: &regionv1.WatchInterest_App{App: appName(i)}}
			_ = stream.Send(&regionv1.WatchRequest{Part: &regionv1.WatchRequest_Add{Add: add}})
		}
	}()
	for synced := 0; synced < apps; {
		event, err := stream.Recv()
		if err != nil {
			return nil, err
		}
		if event.GetSynced() != nil {
			synced++
		}
	}
	return stream, nil
}
