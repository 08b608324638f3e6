package worker

import (
	"context"
	"net/netip"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// probe is a check with its target. The zero value means none.
type probe struct {
	check  check.Check
	target netip.AddrPort
	boot   int // a machine that restarts gets a new probe
}

// place returns the address that the probe asks, with the path of an HTTP check.
func (p probe) place() string {
	if p.check.Kind == check.HTTP || p.check.Kind == check.HTTPS {
		return p.target.String() + p.check.Path
	}
	return p.target.String()
}

// checks has the probes that run.
type checks map[*entry]runningProbe

type runningProbe struct {
	probe
	stop context.CancelFunc
}

// follow starts and stops probes, so that each entry has the one that it wants.
func (c checks) follow(ctx context.Context, l *loop) {
	for e, r := range c {
		if l.host.entries[e.id] != e || e.probe != r.probe {
			r.stop()
			delete(c, e)
		}
	}
	for _, e := range l.host.entries {
		if _, runs := c[e]; runs || e.probe == (probe{}) {
			continue
		}
		p, was := e.probe, e.lastResult()
		ctx, stop := context.WithCancel(ctx)
		c[e] = runningProbe{p, stop}
		l.tasks.Go(func() {
			check.Follow(ctx, p.check, p.target, was, func(r check.Result) {
				send(ctx, l.events, func(context.Context, *loop) {
					if e.probe == p {
						e.checked(r, time.Now())
					}
				})
			})
		})
	}
}
