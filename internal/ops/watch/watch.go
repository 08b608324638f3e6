package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/printable"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// event is one line of the output of watch.
type event struct {
	Event    string    `json:"event"` // machine, gone, reset, synced, status, list, app_synced
	App      string    `json:"app"`
	Region   string    `json:"region,omitempty"`
	Machine  *machine  `json:"machine,omitempty"`
	Worker   string    `json:"worker,omitempty"`   // gone
	ID       string    `json:"id,omitempty"`       // gone
	Ended    *bool     `json:"ended,omitempty"`    // gone: whether its owner has ended it
	Complete *bool     `json:"complete,omitempty"` // app_synced: the answer is complete; list: the list is current
	Coverage coverages `json:"coverage,omitempty"` // status: of one region; app_synced: of every region
}

// watcher follows one app. It reconnects when a router fails.
type watcher struct {
	env  *env
	app  string
	once bool

	position  map[string][]byte // for each region, the position from which the watch continues
	connected bool              // at least one event has arrived
	events    int
	finished  bool // with --once: the result is final
	machines  map[string]bool
	missing   map[string]bool // regions that were reported as not covered
}

func (e *env) watchCommand() *cobra.Command {
	w := watcher{env: e, machines: map[string]bool{}, missing: map[string]bool{}, position: map[string][]byte{}}
	var limit time.Duration
	var values []string
	c := e.withOutputFlag(&cobra.Command{
		Use:   "watch APP | watch SELECT",
		Short: "Follow an app's machines, or a SELECT on one node",
		Long: `Follow the machines of an app across regions, until you interrupt it. If the router
fails, the watch continues with another router at the same position.

An argument with white space is a SELECT: one region node (--node or --socket) sends
the current rows, and then their changes. If the connection is lost, the watch
continues after the last change. If the node does not have these changes any more,
the watch prints "resync" and sends all rows again.

--once ends after the current state was printed; for an app, the exit codes are
those of where.`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			ctx := c.Context()
			if limit > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, limit)
				defer cancel()
			}
			if isSelect(args[0]) {
				return watchSelect(ctx, e, args[0], values, w.once)
			}
			if err := fleet.App(args[0]).Check(); err != nil {
				return exit.With(exit.Usage, err)
			}
			if len(values) > 0 {
				return exit.With(exit.Usage, errors.New("--arg is for a SELECT"))
			}
			w.app = args[0]
			return w.run(ctx)
		},
	})
	e.addTargetFlags(c, aRouter|aNode)
	c.Flags().StringArrayVar(&values, "arg", nil, `value of the next "?" of the SELECT: a number, null, {"blob":"hex"}, "quoted text" or text`)
	c.Flags().BoolVar(&w.once, "once", false, "exit after the current state was printed")
	cmdflag.Positive(c.Flags(), &limit, "for", 0, "exit after this time (default never)")
	return c
}

// timeIsUp reports whether ctx has ended or its deadline has passed. gRPC sends the deadline to
// the server, which may end the stream before the timer of ctx fires.
func timeIsUp(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() != nil || ok && !time.Now().Before(deadline)
}

// errSynced ends a watch with --once successfully.
var errSynced = errors.New("synced")

// run follows the app until ctx ends. If no router answers before the first
// event, that is an error. Later, run retries.
func (w *watcher) run(ctx context.Context) error {
	endpoints, err := w.env.client.Routers()
	if err != nil {
		return err
	}
	retry := backoff.New(backoff.Config{Base: 100 * time.Millisecond, Max: 5 * time.Second}, rand.Uint64())
	for {
		before := w.events
		err := w.env.client.AskFirst(ctx, client.Router, endpoints, w.follow)
		switch {
		case timeIsUp(ctx) && w.once:
			return exit.With(exit.Partial, errors.New("not synced in time"))
		case timeIsUp(ctx):
			return nil
		case errors.Is(err, errSynced):
			return nil
		case w.finished, !w.connected || !client.NoAnswer(err):
			return err
		}
		if before != w.events {
			retry.Reset()
		}
		w.env.note("lost the router, trying again: %v", err)
		if backoff.Wait(ctx, retry.Next()) != nil {
			return nil
		}
	}
}

// follow prints the events of one connection until it ends.
func (w *watcher) follow(ctx context.Context, conn *client.Conn) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, err := conn.Router().Watch(ctx)
	if err != nil {
		return err
	}
	hello := &routerpb.WatchHello{Client: "firebreak watch", Position: w.resumePosition()}
	for _, req := range []*routerpb.WatchRequest{
		{Part: &routerpb.WatchRequest_Hello{Hello: hello}}, {Part: &routerpb.WatchRequest_AddApp{AddApp: w.app}},
	} {
		if err := s.Send(req); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
	}
	for {
		m, err := s.Recv()
		if errors.Is(err, io.EOF) {
			return exit.With(exit.Unanswered, errors.New("the router ended the stream"))
		} else if err != nil {
			return err
		}
		w.connected = true
		w.events++
		if err := w.print(m); err != nil {
			return err
		}
		w.savePosition(m)
		if len(m.GetPosition()) > 0 {
			ack := &routerpb.WatchRequest{Part: &routerpb.WatchRequest_Ack{Ack: &routerpb.WatchAck{Position: m.GetPosition()}}}
			if err := s.Send(ack); err != nil && !errors.Is(err, io.EOF) {
				return err
			}
		}
		if end := m.GetAppSynced(); end != nil && w.once {
			return w.finishOnce(end)
		}
	}
}

// savePosition records the position of an event. An event that changes machines
// without a position makes the region's previous position invalid.
func (w *watcher) savePosition(m *routerpb.WatchResponse) {
	switch m.GetEvent().(type) {
	case *routerpb.WatchResponse_Machine, *routerpb.WatchResponse_Gone, *routerpb.WatchResponse_Reset_:
		delete(w.position, m.GetRegion())
	}
	if len(m.GetPosition()) > 0 {
		w.position[m.GetRegion()] = m.GetPosition()
	}
}

// resumePosition returns the positions of all regions for the next connection.
func (w *watcher) resumePosition() []byte {
	var out []byte
	for _, region := range slices.Sorted(maps.Keys(w.position)) {
		out = append(out, w.position[region]...)
	}
	return out
}

// finishOnce ends a watch with --once.
func (w *watcher) finishOnce(end *routerpb.AppSynced) error {
	w.finished = true
	cs := fromCoverage(end.GetCoverage())
	w.env.warnUncovered(cs)
	if len(cs) == 0 && len(w.machines) == 0 {
		return errNoRegions
	}
	if err := answerError(len(w.machines) > 0, end.GetComplete()); err != nil {
		return err
	}
	return errSynced
}

func (w *watcher) print(m *routerpb.WatchResponse) error {
	ev := event{App: m.GetApp(), Region: m.GetRegion()}
	switch k := m.GetEvent().(type) {
	case *routerpb.WatchResponse_Machine:
		one := fromMachine(k.Machine)
		ev.Event, ev.Machine = "machine", &one
		w.machines[ev.Region+"/"+one.Worker+"/"+one.ID] = true
	case *routerpb.WatchResponse_Gone:
		ended := k.Gone.GetEnded()
		ev.Event, ev.Worker, ev.ID, ev.Ended = "gone", k.Gone.GetWorker(), k.Gone.GetId(), &ended
		delete(w.machines, ev.Region+"/"+ev.Worker+"/"+ev.ID)
	case *routerpb.WatchResponse_Reset_:
		ev.Event = "reset"
		for key := range w.machines {
			if strings.HasPrefix(key, ev.Region+"/") {
				delete(w.machines, key)
			}
		}
	case *routerpb.WatchResponse_Synced:
		ev.Event = "synced"
	case *routerpb.WatchResponse_Status:
		ev.Event, ev.Coverage = "status", coverages{m.GetRegion(): oneCoverage(k.Status.GetCoverage())}
	case *routerpb.WatchResponse_AppSynced:
		complete := k.AppSynced.GetComplete()
		ev.Event, ev.Complete, ev.Coverage = "app_synced", &complete, fromCoverage(k.AppSynced.GetCoverage())
	case *routerpb.WatchResponse_List:
		current := k.List.GetCurrent()
		ev.Event, ev.Complete = "list", &current
	default:
		return nil // an event kind of a newer router
	}
	if w.env.format != formatTable {
		return w.env.json(ev)
	}
	text := ev.text()
	switch ev.Event {
	case "reset":
		return nil // the following events show the new state
	case "status":
		covered := ev.Coverage[ev.Region].Covered()
		if covered && !w.missing[ev.Region] {
			return nil
		}
		w.missing[ev.Region] = !covered
	case "synced":
		text = fmt.Sprintf("= machines in %s: %d", ev.Region, w.count(ev.Region))
	}
	_, err := fmt.Fprintln(w.env.out, printable.Text(text))
	return err
}

// count returns the number of machines that are shown for a region.
func (w *watcher) count(region string) (n int) {
	for key := range w.machines {
		if strings.HasPrefix(key, region+"/") {
			n++
		}
	}
	return n
}

// text formats the event for people.
func (ev event) text() string {
	switch ev.Event {
	case "machine":
		m := ev.Machine
		return strings.TrimRight(fmt.Sprintf("+ %s/%s %s %s %s %s", ev.Region, m.Worker, m.ID, m.State, m.addressText(), m.marksText()), " ")
	case "gone":
		return fmt.Sprintf("- %s/%s %s", ev.Region, ev.Worker, ev.ID)
	case "status":
		c := ev.Coverage[ev.Region]
		return strings.TrimRight(fmt.Sprintf("= %s is %s %s", ev.Region, c.State, c.Detail), " ")
	case "list":
		if *ev.Complete {
			return "= the list of regions is current"
		}
		return "= the list of regions is old"
	case "app_synced":
		if *ev.Complete {
			return "= complete: every region is covered"
		}
		return "= partial: some region is not covered"
	}
	return fmt.Sprintf("= %s %s", ev.Region, ev.Event)
}
