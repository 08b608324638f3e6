package worker

import (
	"context"
	"net/netip"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/region/internal/machines/recheck"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// probe is a check with its target. The zero value means none.
type probe struct {
	check  check.Check
	target netip.AddrPort
	boot   int // a machine that restarts gets a new probe
}

// place returns the address that the probe asks, with the path of an HTTP check but not its query.
func (p probe) place() string {
	if p.check.Kind == check.HTTP || p.check.Kind == check.HTTPS {
		path, _, _ := strings.Cut(p.check.Path, "?")
		return p.target.String() + path
	}
	return p.target.String()
}

// checks has the probes and the watches of ports that run.
type checks struct {
	probes  tasks[probe]
	watches tasks[*doubt]
	lives   tasks[life]
}

func newChecks() checks { return checks{tasks[probe]{}, tasks[*doubt]{}, tasks[life]{}} }

// follow starts and stops goroutines, so that each entry has those that it wants.
func (c checks) follow(ctx context.Context, l *loop) {
	c.probes.follow(ctx, l, func(e *entry) probe { return e.probe }, l.runProbe)
	c.watches.follow(ctx, l, (*entry).watchedDoubt, l.watchPorts)
	c.lives.follow(ctx, l, (*entry).watchedLife, l.watchLife)
}

// tasks has at most one goroutine for each entry. The key says what it does; zero means nothing.
type tasks[Key comparable] map[*entry]task[Key]

type task[Key comparable] struct {
	key  Key
	stop context.CancelFunc
}

func (t tasks[Key]) follow(ctx context.Context, l *loop, wanted func(*entry) Key, start func(context.Context, *entry, Key)) {
	for e, running := range t {
		if l.host.entries[e.id] != e || wanted(e) != running.key {
			running.stop()
			delete(t, e)
		}
	}
	var none Key
	for _, e := range l.host.unsettled {
		if _, runs := t[e]; !runs && wanted(e) != none {
			ctx, stop := context.WithCancel(ctx)
			t[e] = task[Key]{wanted(e), stop}
			start(ctx, e, wanted(e))
		}
	}
}

func (l *loop) runProbe(ctx context.Context, e *entry, p probe) {
	was := e.result.Result
	l.tasks.Go(func() {
		check.Follow(ctx, p.check, p.target, was, func(r check.Result) {
			select {
			case l.results <- result{e, p, r}:
			case <-ctx.Done():
			}
		})
	})
}

func (l *loop) watchPorts(ctx context.Context, e *entry, d *doubt) {
	row := e.want
	machines := len(l.host.entries)
	l.tasks.Go(func() {
		if !recheck.WaitClosed(ctx, row, machines) {
			return
		}
		send(ctx, l.events, func(context.Context, *loop) {
			d.portClosed = true
			if l.host.entries[e.id] == e && e.doubt == d && e.isUnconfirmed() && e.finding(nil, time.Now()).Verdict() == evidence.Gone {
				l.cfg.Logger.Warn("withdrawing a machine that its source cannot confirm, because its port has closed", "machine", e.id)
				l.host.disprove(e, time.Now())
			}
		})
	})
}
