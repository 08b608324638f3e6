package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// The kinds of events. All but the last happen on the worker that changes its machines.
const (
	failedCheck = "a failed check"
	stopped     = "a stop"
	drained     = "a drain"
	newMachine  = "a new machine"
	elsewhere   = "a failure on another worker"
)

// bulkEvent is something that happens to one machine during a bulk change. The machine belongs to an app
// that changes too, and has a loopback address of its own.
type bulkEvent struct {
	kind, id, app, address string
	port                   int
	active                 atomic.Bool   // the event has happened
	refused                chan struct{} // capacity 1; the machine has failed a request of its check

}

// prepareEvents starts a server for the machine of each event.
func (f *bulkFleet) prepareEvents() error {
	kinds := slices.Repeat([]string{failedCheck, stopped, failedCheck, drained, failedCheck, newMachine, failedCheck, elsewhere}, 2)
	for i, kind := range kinds {
		e := &bulkEvent{
			kind: kind, id: fmt.Sprint("event-", i), app: appName(i * f.apps / len(kinds)),
			address: fmt.Sprint("127.0.1.", i+1), refused: make(chan struct{}, 1),
		}
		listener, err := net.Listen("tcp", e.address+":0")
		if err != nil {
			return err
		}
		e.port = listener.Addr().(*net.TCPAddr).Port
		server := &http.Server{Handler: e}
		go server.Serve(listener) // it returns when it is closed
		f.run.Cleanup(server.Close)
		f.events = append(f.events, e)
	}
	return nil
}

// ServeHTTP answers the machine's check.
func (e *bulkEvent) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	if e.active.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
		wakeup.Send(e.refused)
	}
}

// row returns the machine as a platform would publish it now.
func (e *bulkEvent) row() *regionv1.Machine {
	m := &regionv1.Machine{
		Id: e.id, App: e.app, State: regionv1.MachineState_MACHINE_STATE_STARTED,
		Addresses: []string{e.address}, Services: []*regionv1.Service{{Name: "http", Port: uint32(e.port)}},
	}
	if e.active.Load() && e.kind == stopped {
		m.State = regionv1.MachineState_MACHINE_STATE_STOPPING
	}
	if e.kind == failedCheck || e.kind == elsewhere {
		m.Health = regionv1.HealthStatus_HEALTH_STATUS_PASSING
		if e.active.Load() {
			m.Health = regionv1.HealthStatus_HEALTH_STATUS_FAILING
		}
	}
	return m
}

// isListed reports whether the daemon that changes its machines lists the machine now.
func (e *bulkEvent) isListed() bool {
	return e.kind != elsewhere && (e.kind != newMachine || e.active.Load())
}

// setEvent causes an event or undoes it, and returns when that began.
func (f *bulkFleet) setEvent(ctx context.Context, e *bulkEvent, active bool) (began time.Time, err error) {
	began = time.Now()
	e.active.Store(active)
	nodes := f.Plan().In("iad")
	switch e.kind {
	case drained:
		err = await(ctx, "the machine "+e.id, func() error {
			_, err := f.Daemon(f.worker()).DrainMachines(ctx, &regionv1.DrainMachinesRequest{Ids: []string{e.id}, Undo: !active})
			return err
		})
	case elsewhere:
		_, err = f.Daemon(nodes[1]).Publish(ctx, &regionv1.PublishRequest{Machines: []*regionv1.Machine{e.row()}})
	default:
		return f.daemon.tell(ctx, e)
	}
	return began, err
}

// awaitCheck returns the time at which the machine has failed a request of its check. If it does not
// fail, it only forgets earlier ones.
func (e *bulkEvent) awaitCheck(ctx context.Context) (time.Time, error) {
	select {
	case <-e.refused:
	default:
	}
	if !e.active.Load() {
		return time.Now(), nil
	}
	select {
	case <-e.refused:
		return time.Now(), nil
	case <-ctx.Done():
		return time.Time{}, ctx.Err()
	}
}

// cause causes an event after a delay, and returns the seconds until the edge shows it.
func (f *bulkFleet) cause(ctx context.Context, e *bulkEvent, delay time.Duration) (float64, error) {
	if err := pause(ctx, delay); err != nil {
		return 0, err
	}
	began, err := f.setEvent(ctx, e, true)
	if err == nil {
		err = f.awaitEvent(ctx, e, true)
	}
	return time.Since(began).Seconds(), err
}

// awaitEvent waits until the edge shows that an event has happened, or has been undone.
func (f *bulkFleet) awaitEvent(ctx context.Context, e *bulkEvent, active bool) error {
	want := active == (e.kind == newMachine)
	return awaitFor(ctx, timeout, 25*time.Millisecond, fmt.Sprintf("%s (%v) at the edge", e.kind, active), func() error {
		got, err := f.resolve(ctx, e.app)
		if err == nil && slices.Contains(got, e.address) != want {
			err = errors.New("the edge has the machine as before")
		}
		return err
	})
}
