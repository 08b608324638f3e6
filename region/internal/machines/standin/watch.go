package standin

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/recheck"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// watch gathers evidence about one machine while its daemon is silent.
type watch struct {
	// Constant.
	row   *regionv1.Machine // at the start
	since time.Time
	stop  context.CancelFunc

	mu    sync.Mutex
	found results
}

type results struct {
	closed       bool
	closedLately bool         // see recheck.FollowPorts; the port may be open again
	result       check.Result // zero until the check has a new one
}

// followWatches starts and stops watches, so that each row has one.
func (s *StandIn) followWatches(ctx context.Context, rows map[fleet.MachineID]*regionv1.Machine) {
	for id, w := range s.watches {
		if rows[id] == nil {
			w.stop()
			delete(s.watches, id)
		}
	}
	for id, row := range rows {
		if s.watches[id] == nil {
			s.watches[id] = s.startWatch(ctx, row, len(rows))
		}
	}
}

func (s *StandIn) startWatch(ctx context.Context, row *regionv1.Machine, machines int) *watch {
	ctx, stop := context.WithCancel(ctx)
	w := &watch{row: row, since: time.Now(), stop: stop}
	note := func(change func(*results)) {
		w.mu.Lock()
		change(&w.found)
		w.mu.Unlock()
		wakeup.Send(s.found)
	}
	traits := trait.Of(row.Metadata)
	was := check.Result{Status: check.Status(row.Health), Summary: traits.Result}
	s.tasks.Go(func() {
		if recheck.WaitClosed(ctx, row, machines) {
			note(func(r *results) { r.closed = true })
		}
	})
	c := recheck.Decode(traits.Check)
	if row.Health != 0 && !traits.Shared {
		s.tasks.Go(func() {
			recheck.FollowPorts(ctx, row, c, machines, func(closed bool) { note(func(r *results) { r.closedLately = closed }) })
		})
	}
	if target, ok := recheck.SocketOf(row, c.Service, false); ok && c != (check.Check{}) {
		s.tasks.Go(func() {
			check.Follow(ctx, c, target, was, func(result check.Result) { note(func(r *results) { r.result = result }) })
		})
	}
	return w
}

func (w *watch) results() results {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.found
}

func (w *watch) finding() evidence.Finding {
	return evidence.Judge(evidence.Evidence{
		Silence: evidence.SilenceOf(time.Since(w.since)), PortClosed: w.results().closed,
		Terminating: claim.StateOf(w.row) == claim.Stopping, KeepsPort: true,
	})
}

// notePort updates whether a failing machine's port has closed, as its daemon would.
func (w *watch) notePort(t *trait.Traits) {
	found := w.results()
	fails := cmp.Or(found.result.Status, check.Status(w.row.Health)) == check.Failing
	t.SetPortClosed(fails && (t.PortClosed || found.closedLately || recheck.IsRefused(found.result)))
}

// differsFrom reports whether a row lacks something that the watch knows.
func (w *watch) differsFrom(row *regionv1.Machine) bool {
	finding := w.finding()
	status := w.results().result.Status
	has := trait.Of(row.Metadata)
	wants := has
	w.notePort(&wants)
	return finding.Verdict() == evidence.Gone || finding == evidence.Silent && !has.Unconfirmed ||
		status != 0 && status != check.Status(row.Health) || wants.PortClosed != has.PortClosed
}
