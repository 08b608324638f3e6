// Package appwatch follows the machines of one app through a router. If the router fails, the watch
// continues with another one, which lists the machines anew.
package appwatch

import (
	"context"
	"errors"
	"io"
	"maps"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Event is one change of the watched app.
type Event struct {
	Event    string                `json:"event"` // machine, gone, reset, synced, status, list, app_synced
	App      string                `json:"app"`
	Region   string                `json:"region,omitempty"`
	Machine  *machineadmin.Machine `json:"machine,omitempty"`
	Worker   string                `json:"worker,omitempty"`   // gone
	ID       string                `json:"id,omitempty"`       // gone
	Ended    *bool                 `json:"ended,omitempty"`    // gone: whether its owner has ended it
	Complete *bool                 `json:"complete,omitempty"` // app_synced: the answer is complete; list: it is current
	Coverage coverage.Entries      `json:"coverage,omitempty"` // status: of one region; app_synced: of every region

	machines int
}

// Machines returns the number of machines: after synced in the region, after app_synced in all regions.
func (e Event) Machines() int { return e.machines }

// Config configures App.
type Config struct {
	App    string
	Once   bool              // end after the first app_synced, with the result of Handle
	Handle func(Event) error // required; an error ends the watch
	Lost   func(error)       // called before each retry; required
}

// App follows an app until ctx ends. If no router answers before the first event, that is an error.
func App(ctx context.Context, c *client.Client, cfg Config) error {
	routers, err := c.Routers()
	if err != nil {
		return err
	}
	w := watcher{cfg: cfg, shown: map[machineKey]bool{}}
	return client.Stream{
		Follow: func(ctx context.Context) (bool, error) {
			w.received = false
			err := c.AskFirst(ctx, client.Router, routers, w.follow)
			return w.received, err
		},
		Retry: func(err error) bool { return !w.finished && client.NoAnswer(err) },
		Lost:  cfg.Lost,
		Once:  cfg.Once,
	}.Run(ctx)
}

// watcher is the state of a watch, which outlasts its connections.
type watcher struct {
	cfg      Config
	shown    map[machineKey]bool
	received bool // an event has arrived since the last retry
	finished bool // with Once: the result is final
}

type machineKey struct{ region, worker, id string }

// follow handles the events of one connection until it ends.
func (w *watcher) follow(ctx context.Context, conn *client.Conn) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, err := conn.Router().Watch(ctx)
	if err != nil {
		return err
	}
	hello := &routerpb.WatchHello{Client: "firebreak watch"}
	for _, req := range []*routerpb.WatchRequest{
		{Part: &routerpb.WatchRequest_Hello{Hello: hello}},
		{Part: &routerpb.WatchRequest_AddApp{AddApp: w.cfg.App}},
	} {
		if err := s.Send(req); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
	}
	for {
		m, err := s.Recv()
		if errors.Is(err, io.EOF) {
			return exit.With(exit.Unanswered, errors.New("the router closed the stream"))
		} else if err != nil {
			return err
		}
		w.received = true
		if w.cfg.Once && m.GetAppSynced() != nil {
			w.finished = true
			return w.handle(m)
		}
		if err := w.handle(m); err != nil {
			return err
		}
	}
}

// handle converts a message, and passes it on.
func (w *watcher) handle(m *routerpb.WatchResponse) error {
	e := Event{App: m.GetApp(), Region: m.GetRegion()}
	switch k := m.GetEvent().(type) {
	case *routerpb.WatchResponse_Machine:
		e.Event, e.Machine = "machine", new(machineadmin.FromProto(k.Machine))
		w.shown[machineKey{e.Region, e.Machine.Worker, e.Machine.ID}] = true
	case *routerpb.WatchResponse_Gone:
		e.Event, e.Worker, e.ID, e.Ended = "gone", k.Gone.GetWorker(), k.Gone.GetId(), new(k.Gone.GetEnded())
		delete(w.shown, machineKey{e.Region, e.Worker, e.ID})
	case *routerpb.WatchResponse_Reset_:
		e.Event = "reset"
		maps.DeleteFunc(w.shown, func(key machineKey, _ bool) bool { return key.region == e.Region })
	case *routerpb.WatchResponse_Synced:
		e.Event = "synced"
		for key := range w.shown {
			if key.region == e.Region {
				e.machines++
			}
		}
	case *routerpb.WatchResponse_Status:
		e.Event, e.Coverage = "status", coverage.Entries{e.Region: coverage.EntryOf(k.Status.GetCoverage())}
	case *routerpb.WatchResponse_AppSynced:
		e.Event, e.Complete = "app_synced", new(k.AppSynced.GetComplete())
		e.Coverage, e.machines = coverage.EntriesOf(k.AppSynced.GetCoverage()), len(w.shown)
	case *routerpb.WatchResponse_List:
		e.Event, e.Complete = "list", new(k.List.GetCurrent())
	default:
		return nil // an event kind of a newer router
	}
	return w.cfg.Handle(e)
}
