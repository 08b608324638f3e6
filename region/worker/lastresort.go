package worker

import (
	"context"
	"slices"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/region/internal/machines/recheck"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// portState is what the daemon has seen of a machine's ports. A failing machine is a last resort only if
// they have stayed open. Otherwise another program may have one, and would answer its requests.
type portState struct {
	closedLately bool // a failure that begins now follows from a closed port
	closed       bool // its present failure does
}

// note takes a machine's result. Only a result that does not fail ends what a closed port has begun.
func (p *portState) note(r check.Result) {
	switch {
	case r.Status == check.Failing:
		p.closed = p.closed || p.closedLately || recheck.IsRefused(r)
	case p.closed:
		*p = portState{}
	}
}

// life identifies one run of a machine's program. The zero value means none.
type life struct {
	number   int
	instance string
}

// watchedLife returns the life whose ports must be watched, because it could become a last resort. A pod
// has an address of its own, so no other program takes its port.
func (e *entry) watchedLife() life {
	mayFail := e.probe != (probe{}) || e.source.Verify && e.want.GetHealth() != 0
	if !mayFail || e.want.GetState() != started || e.given.NoLastResort || e.source.Shared {
		return life{}
	}
	return life{e.boots + 1, e.traits.Instance}
}

func (l *loop) watchLife(ctx context.Context, e *entry, r life) {
	row := e.want
	c := e.probe.check
	machines := len(l.host.entries)
	l.tasks.Go(func() {
		recheck.FollowPorts(ctx, row, c, machines, func(closedLately bool) {
			send(ctx, l.events, func(context.Context, *loop) {
				if e.watchedLife() == r {
					e.ports.closedLately = closedLately
					e.rebuild()
				}
			})
		})
	})
}

// findTakenPorts counts a failing machine's port as closed if another app is healthy there. No watch sees
// a UDP port close, or one that changed hands while the daemon and the node were down.
func (h *host) findTakenPorts() {
	apps := sync.OnceValue(h.healthyApps)
	for _, e := range h.unsettled {
		isTaken := func(s evidence.Socket) bool { return apps()[s] != "" && apps()[s] != e.want.App }
		isLastResort := e.source.Verify && e.want.Health == failing && !e.ports.closed && e.watchedLife() != life{}
		if isLastResort && slices.ContainsFunc(evidence.SocketsOf(e.want), isTaken) {
			e.ports.closed = true
			e.rebuild()
		}
	}
}

// healthyApps returns for each socket one app that is healthy there.
func (h *host) healthyApps() map[evidence.Socket]string {
	apps := map[evidence.Socket]string{}
	for _, e := range h.entries {
		if e.want.State == started && e.want.Health != failing {
			for _, s := range evidence.SocketsOf(e.want) {
				apps[s] = max(apps[s], e.want.App)
			}
		}
	}
	return apps
}
