//go:build integration

package hosts

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

// An event is something that happens to a fleet. Its play returns once the event has had its effect
// on the proxies, so a list of events can come in any order.
type event struct {
	name string
	play func(*world)
}

// deploy rolls a release of shop through a region, one host at a time.
func deploy(r *region, to release) event {
	return event{fmt.Sprintf("deploy %s in %s", to.tag, r.name), func(w *world) {
		for _, h := range r.workers {
			w.composeUp(h, to)
		}
	}}
}

// command runs a script on a host.
func command(h *hosttest.Host, script string) event {
	return event{h.Name + "# " + script, func(w *world) { run(w.t, h, script) }}
}

// traffic lets some seconds of requests pass.
var traffic = event{"only traffic", (*world).awaitTraffic}

// reboot reboots hosts in order, all at once.
func reboot(hosts ...*hosttest.Host) event {
	return event{"reboot " + names(hosts), func(w *world) {
		var g errgroup.Group
		for _, h := range hosts {
			g.Go(func() error { return h.Shutdown(w.t.Context()) })
		}
		must(w.t, g.Wait())
		powerOn(hosts...).play(w)
	}}
}

// cut cuts the power of hosts. The proxies know nothing of it when play returns.
func cut(hosts ...*hosttest.Host) event {
	return event{"cut " + names(hosts), func(w *world) {
		var g errgroup.Group
		for _, h := range hosts {
			g.Go(h.Cut)
		}
		must(w.t, g.Wait())
	}}
}

// powerOn boots hosts. Their containers need a restart policy.
func powerOn(hosts ...*hosttest.Host) event {
	return event{"boot " + names(hosts), func(w *world) {
		w.boot(hosts...)
		for _, r := range w.regions {
			for _, h := range r.workers {
				if slices.Contains(hosts, h.Host) {
					w.logHooks(h.Host)
					w.awaitContainers(h)
				}
			}
		}
	}}
}

// withNewPorts plays events in which Docker starts anew on the workers. Left alone, Docker would hand out
// the same ports again, in any order. The test fails if a container gets a port that was in use before.
func withNewPorts(workers []worker, events ...event) event {
	var all []string
	for _, e := range events {
		all = append(all, e.name)
	}
	return event{strings.Join(all, ", "), func(w *world) {
		before := map[worker][]string{}
		for _, h := range workers {
			before[h] = slices.Collect(maps.Values(w.portsOf(h)))
		}
		for _, e := range events {
			e.play(w)
		}
		for _, h := range workers {
			for id, port := range w.portsOf(h) {
				if slices.Contains(before[h], port) {
					w.t.Errorf("container %.12s on %s has the port %s, and the ports before were %v", id, h.Name, port, before[h])
				}
			}
		}
	}}
}

func names(hosts []*hosttest.Host) string {
	var all []string
	for _, h := range hosts {
		all = append(all, h.Name)
	}
	return strings.Join(all, " ")
}
