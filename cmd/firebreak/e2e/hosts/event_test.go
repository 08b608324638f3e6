package hosts

import "fmt"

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

// reboot reboots a worker in order. Its containers need a restart policy.
func reboot(h worker) event {
	return event{"reboot " + h.Name, func(w *world) {
		must(w.t, h.Reboot(w.t.Context()))
		w.awaitContainers(h)
	}}
}
