package core

import (
	"slices"
	"time"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// unseenFor is how long a router may renew a hold after it has lost the home, before it notices that.
const unseenFor = 20 * time.Second

// verdicts are the router's last Verdicts.
type verdicts struct {
	current    bool // the router has sent some on this stream, and saw the home then
	at         time.Duration
	heldApps   map[string]bool
	deniedApps map[string]bool
	denied     map[[2]string]bool // by app and key
}

// holds reports whether the router keeps the changes of a machine back.
func (v *verdicts) holds(app, key string) bool {
	return v.heldApps[app] || v.deniedApps[app] || v.denied[[2]string{app, key}]
}

// deniesApp reports whether the router has said in the last second that its control file denies an app.
func (v *verdicts) deniesApp(app string, now time.Duration) bool {
	return v.deniedApps[app] && now < v.at+applyAfter
}

func setOf(names []string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

// stepVerdicts applies verdicts to the changes that wait now. Later changes need later verdicts.
func (c *Core) stepVerdicts(msg *routerv1.Verdicts) {
	h := &c.home
	lostHome := h.router.verdicts.current && msg.GetOutdated()
	v := verdicts{current: !msg.GetOutdated(), at: h.clock, heldApps: setOf(msg.GetHeldApps()), deniedApps: setOf(msg.GetDeniedApps()), denied: map[[2]string]bool{}}
	denying := map[string]bool{}
	for _, d := range msg.GetDeniedMachines() {
		key := keyOfNames(d.GetWorker(), d.GetId())
		v.denied[[2]string{d.GetApp(), key}] = true
		denying[d.GetApp()] = true
		// A router that is still reading the app's list may not know that the denied version has been fixed.
		if ha := h.apps[d.GetApp()]; ha != nil && (covered(ha.told.state) || ha.told.waits) {
			if m := ha.machines[key]; m != nil && len(m.queue) > 0 { // the denial is about that change, or outdated
				delete(ha.unpassed, key)
			}
			c.takeBack(d.GetApp(), key)
		}
	}
	if c.trial.failing { // the proxy may have loaded a suspect before the hold began
		for name := range v.heldApps { // in any order
			for key := range c.trial.apps[name].unchecked { // in any order
				c.takeBack(name, key)
			}
		}
	}
	h.router.verdicts = v
	for name := range h.held { // in any order
		h.due[name] = struct{}{}
		if lostHome && !v.deniedApps[name] {
			h.apps[name].unholdUnseen(h.clock)
		}
	}
	waited := time.Duration(msg.GetWaitedMs()) * time.Millisecond
	for _, name := range msg.GetWaitingApps() {
		if _, lapsed := h.lapsed[name]; lapsed {
			continue // the router is behind, so its canary checks what the proxy serves already
		}
		c.postpone(name, waited)
	}
	for _, apps := range []map[string]bool{v.heldApps, v.deniedApps, denying} {
		for name := range apps { // in any order
			c.judge(name, func(ha *homeApp, key string, ch *change) {
				ch.hold(h.clock, v.deniedApps[name] || v.holds(name, key) && !withdraws(ha.served.version(key), ch.data))
			})
		}
	}
}

// unholdUnseen frees the changes that a router may have held without seeing them, because it had just
// lost the home. The changes that were there when the hold began are the suspects, and stay held.
func (ha *homeApp) unholdUnseen(now time.Duration) {
	began := now
	ha.forEachChange(func(_ string, ch *change) {
		if ch.held {
			began = min(began, ch.heldAt)
		}
	})
	ha.forEachChange(func(_ string, ch *change) { ch.unhold(now, began < ch.arrived && now < ch.arrived+unseenFor) })
}

// postpone lets the changes of an app wait longer. That releases none, so the app need not be looked at
// again: during a large change, thousands of apps get this verdict ten times a second.
func (c *Core) postpone(name string, by time.Duration) {
	h := &c.home
	ha := h.apps[name]
	if ha == nil {
		return
	}
	if _, hasNews := h.due[name]; hasNews || h.allDue {
		c.believe(name, ha)
	}
	ha.forEachChange(func(_ string, ch *change) { ch.due = min(ch.due+by, h.clock+applyAfter) })
}

// judge calls fn with each change of an app that waits.
func (c *Core) judge(name string, fn func(ha *homeApp, key string, ch *change)) {
	h := &c.home
	ha := h.apps[name]
	if ha == nil {
		return
	}
	c.believe(name, ha)
	ha.forEachChange(func(key string, ch *change) { fn(ha, key, ch) })
	h.due[name] = struct{}{}
}

func (ha *homeApp) forEachChange(fn func(key string, ch *change)) {
	for key, m := range ha.machines { // in any order
		for i := range m.queue {
			fn(key, &m.queue[i])
		}
	}
}

// takeBack rolls a machine back if the proxy serves a version that the router has not passed.
func (c *Core) takeBack(name, key string) {
	ha := c.home.apps[name]
	if ha == nil || !ha.subscribed || ha.blind {
		return
	}
	served := ha.served.version(key)
	if ha.unpassed[key] && c.home.nodeIsSourceOf(ha) && len(ha.machine(key).queue) == 0 {
		ha.machines[key].routed = ""
	}
	if m := ha.machines[key]; m != nil && len(m.queue) == 0 && m.routed != served {
		c.rollBack(name, ha, key)
	}
}

// directorySeesHome reports whether the router has a current list of the home's apps.
func (c *Core) directorySeesHome() bool {
	return c.home.router.connected && c.listOutdatedSince.IsZero() && c.otherStates[c.Place.Home] == clusterv1.CoverageState_COVERAGE_STATE_PRUNED
}

func (m *machine) hasQueued(data string) bool {
	return slices.ContainsFunc(m.queue, func(ch change) bool { return ch.data == data })
}
