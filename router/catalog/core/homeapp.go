package core

import (
	"slices"
	"time"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// homeApp is an app in the home.
type homeApp struct {
	served   *part               // only its claims are used; app.parts has it while there are any
	machines map[string]*machine // by key

	routerView

	watched    bool // the node's present stream watches it by name
	nodeListed bool // that stream has listed it
	fromNode   bool // some node has
	nodeOwes   bool // see NodeFound
	confirmed  bool // some node or router has
	isAnswered bool // the first list has applied, or the router has given up waiting for one

	loadedAt    time.Time // when its machines from the last-good file were current; zero if it has none
	hasLapsed   bool      // it serves a change without the router's go
	coming      uint32    // new machines that wait, if the app has no other or they are held
	comingSince time.Time
	hasHeld     bool      // a change waits for a canary that was hurt, or is denied
	heldSince   time.Time // zero unless the router holds the app
}

// app returns an app, adds it if it is new, and makes it due.
func (h *home) app(name string) *homeApp {
	h.due[name] = struct{}{}
	if h.apps[name] == nil {
		known := h.node.listsAll // the node has said that it has no machine
		ha := &homeApp{served: &part{}, nodeListed: known, fromNode: known, confirmed: known}
		ha.isAnswered = known || h.router.listsAll && !h.node.ready
		ha.told.staleSince = h.now
		h.apps[name] = ha
	}
	return h.apps[name]
}

// load takes an app's machines from the last-good file.
func (h *home) load(name string, p *part) {
	ha := h.app(name)
	ha.served = &part{claims: p.claims}
	ha.told.staleSince = p.staleSince
	ha.loadedAt = p.staleSince
}

func (h *home) forget(name string) {
	delete(h.apps, name)
	delete(h.timed, name)
	for _, set := range []map[string]struct{}{h.waiting, h.held, h.lapsed, h.first} {
		delete(set, name)
	}
	h.due[name] = struct{}{}
}

func (h *home) nodeIsSourceOf(ha *homeApp) bool { return h.node.isSource() && ha.nodeListed }

// machine returns a machine, and adds it if all have agreed on it so far.
func (ha *homeApp) machine(key string) *machine {
	if m := ha.machines[key]; m != nil {
		return m
	}
	m := &machine{first: !ha.confirmed}
	if i, ok := ha.served.find(key); ok {
		m.node.data = ha.served.claims[i].data
		m.routed = m.node.data
		m.listNumber = ha.served.claims[i].listNumber
	}
	if ha.machines == nil {
		ha.machines = map[string]*machine{}
	}
	ha.machines[key] = m
	return m
}

// serve sets the served version of a machine.
func (c *Core) serve(name string, ha *homeApp, key, data string) {
	if ha.served.version(key) == data {
		return
	}
	c.dirty[name] = struct{}{}
	if data == "" {
		ha.served.remove(key)
	} else {
		ha.served.put(key, claim{data: data})
	}
}

// updateApp takes the changes of an app through both steps.
func (c *Core) updateApp(name string, ha *homeApp) {
	h := &c.home
	h.work += len(ha.machines)
	c.believe(name, ha)
	c.applyReleased(name, ha)
	ha.dropAgreed(h, c.trial.apps[name].unchecked)
	h.sumUp(name, ha)
	c.nameToRouter(name, ha)
	if len(ha.machines)+len(ha.served.claims) == 0 && !ha.watched && !ha.nodeOwes && !ha.mentioned {
		h.forget(name)
	}
}

// believe queues the versions that the app's source has brought, and ends the holds that the router has ended.
func (c *Core) believe(name string, ha *homeApp) {
	h := &c.home
	v := &h.router.verdicts
	for key, m := range ha.machines { // in any order
		if !h.nodeIsSourceOf(ha) && ha.routerIsCurrent() && h.clock >= h.routerAloneAt(m) {
			m.latest = fromRouter
		}
		if !h.nodeIsSourceOf(ha) && m.latest == fromRouter {
			raise(h.positions.required, workerOf(key), m.routedAt)
		}
		m.isOutdated = false
		next, ok := m.believed(h.nodeIsSourceOf(ha), h.nodeIsBehind(key, m))
		if ok {
			next, ok = c.admit(name, ha, key, next)
		}
		if ok {
			m.enqueue(next, ha.served.version(key), h.clock)
		}
		for i := range m.queue {
			m.queue[i].unhold(h.clock, v.current && ha.routerIsCurrent() && !v.holds(name, key))
		}
	}
}

// nodeIsBehind reports whether the node lacks a version of a machine that the proxy has tried, or has had
// from another source. The try of another machine does not count: during a large change, the router is
// often ahead of the node.
func (h *home) nodeIsBehind(key string, m *machine) bool {
	worker := workerOf(key)
	if !h.trustsNode() && h.positions.nodeLacks(worker, m.nodeAt, h.positions.required[worker]) {
		return true
	}
	if h.clock >= m.aheadUntil || m.routed == m.node.data {
		return false
	}
	return !m.aheadAt.IsKnown() || m.nodeAt.Later(h.positions.sent[worker]).Before(m.aheadAt)
}

// routerAloneAt returns from when a router that sees the home overrules the nodes, if none is ready.
func (h *home) routerAloneAt(m *machine) time.Duration {
	return max(h.node.changedAt, m.nodeSpokeAt) + trustAfter
}

// applyReleased serves the changes that function release lets through.
func (c *Core) applyReleased(name string, ha *homeApp) {
	h := &c.home
	var keys []string
	for key, m := range ha.machines { // in any order
		if len(m.queue) > 0 {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return
	}
	slices.Sort(keys) // a long list is then appended to the claims
	machines := make([]queued, len(keys))
	for i, key := range keys {
		machines[i] = queued{served: ha.served.version(key), approved: ha.machines[key].routed, queue: ha.machines[key].queue}
	}
	v := veto{now: h.clock, noRouter: h.router.gone, denied: h.router.verdicts.deniesApp(name, h.clock), othersServe: ha.settledMachineServes()}
	for i, n := range release(machines, v) {
		m := ha.machines[keys[i]]
		if n > 0 {
			c.apply(name, ha, keys[i], machines[i].served, n)
		} else if m.first && m.queue[0].held && m.routed != "" { // a new proxy starts with what the others have
			c.serve(name, ha, keys[i], m.routed)
		}
	}
}

// apply serves the first n changes of a machine.
func (c *Core) apply(name string, ha *homeApp, key, served string, n int) {
	m := ha.machines[key]
	next := m.queue[n-1].data
	m.queue = m.queue[n:]
	m.first = false
	switch {
	case next == m.routed:
		m.lapsed = false
	case !withdraws(served, next):
		m.lapsed = true
		c.trial.noteVersion(name, key, c.home.now)
	}
	c.serve(name, ha, key, next)
}

// settledMachineServes reports whether a machine takes traffic, and has no change that waits.
func (ha *homeApp) settledMachineServes() bool {
	return slices.ContainsFunc(ha.served.claims, func(cl claim) bool {
		if !serves(cl.data) {
			return false
		}
		m := ha.machines[cl.key()]
		return m == nil || len(m.queue) == 0
	})
}

// dropAgreed forgets the machines on which the served list, the node and the router agree again. It keeps
// the unchecked ones, which the proxy may have to take back.
func (ha *homeApp) dropAgreed(h *home, unchecked map[string]uint64) {
	for key, m := range ha.machines { // in any order
		i, isServed := ha.served.find(key)
		served := ""
		if isServed {
			served = ha.served.claims[i].data
		}
		routerAgrees := m.routed == served
		m.lapsed = m.lapsed && !routerAgrees
		awaitsRouter := !routerAgrees && (ha.routerListed || m.lapsed && !h.router.gone)
		if len(m.queue) > 0 || m.triedIn != 0 || isServed && unchecked[key] != 0 || awaitsRouter || ha.nodeListed && m.node.data != served {
			continue
		}
		if isServed {
			ha.served.claims[i].listNumber = m.listNumber
		}
		delete(ha.machines, key)
		delete(unchecked, key) // of a machine that has ended
	}
	if len(ha.machines) == 0 {
		ha.machines = nil // a map keeps its size
	}
}

// sumUp records what the app's machines wait for, and when time alone changes that.
func (h *home) sumUp(name string, ha *homeApp) {
	var waiting, held, lapsed, first bool
	var coming uint32
	next := never
	wakeAt := func(at time.Duration) {
		if at > h.clock {
			next = min(next, at)
		}
	}
	for key, m := range ha.machines { // in any order
		lapsed = lapsed || m.lapsed
		wakeAt(m.aheadUntil)
		if m.isOutdated {
			wakeAt(h.clock + reviewEvery)
		}
		if !h.nodeIsSourceOf(ha) && ha.routerIsCurrent() {
			wakeAt(h.routerAloneAt(m))
		} else if h.nodeIsSourceOf(ha) && h.positions.nodeIsBehind(workerOf(key), m.nodeAt) {
			wakeAt(h.node.changedAt + trustAfter)
		}
		for _, ch := range m.queue {
			held = held || ch.held
			waiting = waiting || !ch.held
			first = first || m.first && !ch.held
			if !ch.held {
				wakeAt(max(ch.due, h.clock+1))
			}
		}
		if n := len(m.queue); n > 0 && ha.served.version(key) == "" && (m.queue[n-1].held || len(ha.served.claims) == 0) {
			coming++
		}
	}
	mark(h.waiting, name, waiting)
	mark(h.held, name, held)
	mark(h.lapsed, name, lapsed)
	mark(h.first, name, first && !ha.isAnswered)
	if delete(h.timed, name); next != never {
		h.timed[name] = next
	}
	ha.isAnswered = ha.isAnswered || ha.confirmed && !first && (ha.nodeListed || !h.node.ready)
	ha.comingSince = keepSince(ha.comingSince, coming > 0, h.now)
	ha.coming = coming
	ha.hasLapsed = lapsed
	ha.hasHeld = held
	ha.heldSince = keepSince(ha.heldSince, held && (ha.told.waits || !ha.routerIsCurrent() || h.router.verdicts.heldApps[name]), h.now)
}

// keepSince returns since when a condition has held, or zero if it does not hold now.
func keepSince(since time.Time, holds bool, now time.Time) time.Time {
	if !holds {
		return time.Time{}
	}
	return earlier(since, now)
}

// nameToRouter tells the router that the home runs an app whose changes wait, if it does not watch the app.
func (c *Core) nameToRouter(name string, ha *homeApp) {
	r := &c.home.router
	if _, waits := c.home.waiting[name]; !waits {
		ha.named = false
	} else if r.judges && !ha.subscribed && !ha.named {
		ha.named = true
		r.requests = append(r.requests, &routerv1.WatchRequest{Part: &routerv1.WatchRequest_HomeApp{HomeApp: name}})
	}
}
