package canary

import (
	"maps"
	"slices"
	"time"
)

// The states of a Proxy.
const (
	Ready  = "ready"
	Late   = "late"   // it has not answered in time
	Failed = "failed" // its last answer was a failure
)

// Proxy describes the connections of one certificate, by the first of them in the order.
type Proxy struct {
	Hello
	State       string
	Connections int // a proxy's two watches count as one
	Pace        time.Duration
	Failure     string
	BrokenFor   time.Duration // for how long it has passed no check; zero until that is TroubleAfter
}

// Proxies returns the connected proxies that answer, in the order in which they are chosen.
func (c *Core) Proxies() (out []Proxy) {
	var ready, others []Proxy
	connections := map[string]int{}
	for _, w := range slices.SortedFunc(maps.Values(c.watchers), compareWatchers) {
		p := c.describe(w)
		if w.Part != AtHome {
			connections[w.Name]++
		}
		if p.State == Ready && p.Checks {
			ready = append(ready, p)
		} else if p.Name != "" {
			others = append(others, p)
		}
	}
	listed := map[string]bool{}
	for _, p := range append(ready, others...) {
		if !listed[p.Name] {
			listed[p.Name] = true
			p.Connections = max(connections[p.Name], 1)
			out = append(out, p)
		}
	}
	return out
}

func (c *Core) describe(w *watcher) Proxy {
	p := Proxy{Hello: w.Hello, State: Ready, Pace: w.pace, Failure: w.failure}
	if c.isLate(w) {
		p.State = Late
	} else if w.failures > 0 {
		p.State = Failed
	}
	mayBeSlowLink := w.Part != Whole && !w.hung && w.failures == 0 // a proxy with a home reports a hung check
	if w.Checks && !c.off && !mayBeSlowLink && c.reached(c.timeout(w.owesSince, TroubleAfter)) {
		p.BrokenFor = c.now - w.owesSince
	}
	return p
}
