package core

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	fleetclaim "github.com/firebreak-dev/firebreak/internal/fleet/claim"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/departure"
)

// routerLink is the state of the two streams of a router: Watch and WatchHome.
type routerLink struct {
	connected bool // Watch has sent a message
	judges    bool // WatchHome has
	listsAll  bool // an app that it has not mentioned has no machine at home

	lostAt       time.Duration // when Watch last ended; zero before the first one
	awaitedUntil time.Duration // unless it judges: when it counts as gone
	gone         bool          // changes wait for no verdict
	silent       bool          // it has not been connected for silentAfter

	verdicts verdicts
	requests []*routerv1.WatchRequest // for WatchHome
}

func (r *routerLink) isTimed() bool { return !r.judges && !r.gone || !r.connected && !r.silent }

func (c *Core) tickRouter() {
	h := &c.home
	r := &h.router
	if !r.judges && !r.gone && h.clock >= r.awaitedUntil {
		r.gone = true
		h.allDue = true
	}
	if !r.connected && !r.silent && h.clock >= r.lostAt+silentAfter {
		r.silent = true
		c.changeAll()
	}
}

// lacksRouter reports whether no router answers, or the router knows no region.
func (c *Core) lacksRouter() bool {
	return c.home.router.gone && !c.home.router.connected || len(c.otherStates) == 0 && !c.listOutdatedSince.IsZero()
}

// loseRouter must be called when the streams of a router have ended.
func (c *Core) loseRouter(now time.Time) {
	c.advanceHome(now)
	c.updateHome()
	h := &c.home
	was := h.router
	h.router = routerLink{lostAt: was.lostAt, awaitedUntil: min(was.awaitedUntil, h.clock+applyAfter), gone: was.gone, silent: was.silent}
	if was.connected {
		h.router.lostAt = h.clock
	}
	if was.judges {
		h.router.awaitedUntil = h.clock + applyAfter
	}
	for _, ha := range h.apps { // in any order
		ha.loseRouter(now)
	}
	h.allDue = true
}

// TakeHomeRequests returns the requests for WatchHome since the last call.
func (c *Core) TakeHomeRequests() []*routerv1.WatchRequest {
	requests := c.home.router.requests
	c.home.router.requests = nil
	return requests
}

// stepWatch looks at a message of Watch, and reports whether it concerns only the home.
func (c *Core) stepWatch(resp *routerv1.WatchResponse, now time.Time) (onlyHome bool) {
	c.advanceHome(now)
	h := &c.home
	if !h.router.connected {
		h.router.connected = true
		h.allDue = true
		if h.router.silent {
			h.router.silent = false
			c.changeAll()
		}
	}
	if resp.GetAppSynced() != nil || resp.GetLeft() != nil {
		h.due[resp.GetApp()] = struct{}{}
	}
	h.allDue = h.allDue || resp.GetList() != nil || resp.GetApp() == "" && resp.GetRegion() == c.Place.Home
	return resp.GetApp() != "" && resp.GetRegion() == c.Place.Home
}

// StepHome processes one message of WatchHome.
func (c *Core) StepHome(resp *routerv1.WatchResponse, now time.Time) {
	c.advanceHome(now)
	c.noteRouterJudges()
	if end := resp.GetBatchEnd(); end != nil {
		c.trial.askedAtHome = end.GetBatch()
	}
	if v := resp.GetVerdicts(); v != nil {
		c.stepVerdicts(v)
	}
	c.stepHome(resp)
}

// noteRouterJudges must be called with each message of WatchHome.
func (c *Core) noteRouterJudges() {
	if r := &c.home.router; !r.judges {
		r.judges = true
		r.gone = false
		c.home.allDue = true
		c.reportHung()
	}
}

// stepHome processes what a router says about an app in the home.
func (c *Core) stepHome(resp *routerv1.WatchResponse) {
	h := &c.home
	switch name := resp.GetApp(); {
	case name == "":
	case name == fleet.AllApps:
		h.allDue = h.allDue || resp.GetAppSynced() != nil && !h.router.listsAll
		h.router.listsAll = h.router.listsAll || resp.GetAppSynced() != nil
	case resp.GetBookmark() != nil:
		if ha := h.apps[name]; ha != nil {
			ha.told.setPosition(resp)
		}
	default:
		ha := h.app(name)
		ha.mentioned = true
		c.stepHomeApp(name, ha, resp)
		ha.told.setPosition(resp)
	}
}

func (c *Core) stepHomeApp(name string, ha *homeApp, resp *routerv1.WatchResponse) {
	h := &c.home
	word := routerWord{at: fleetclaim.PositionOf(resp.GetWorkerPosition()), onTrial: resp.GetOnTrial()}
	switch e := resp.GetEvent().(type) {
	case *routerv1.WatchResponse_Reset_:
		ha.beginList()
	case *routerv1.WatchResponse_Machine:
		word.version = c.homeVersionAfter(ha, e.Machine, fromRouter)
		c.hearRouter(name, ha, keyOf(e.Machine), word)
	case *routerv1.WatchResponse_Gone:
		c.hearRouter(name, ha, keyOf(e.Gone), word)
	case *routerv1.WatchResponse_Held:
		ha.noteUnpassed(keyOf(e.Held))
	case *routerv1.WatchResponse_Synced:
		c.endList(name, ha)
	case *routerv1.WatchResponse_Status:
		ha.setStatus(e.Status, h.now)
		if ha.told.state == clusterv1.CoverageState_COVERAGE_STATE_PRUNED {
			c.prune(name, ha)
		}
	case *routerv1.WatchResponse_AppSynced:
		c.homeAppSynced(name, ha, e.AppSynced)
	case *routerv1.WatchResponse_Left:
		c.prune(name, ha)
		ha.mentioned = false
	}
}

func (c *Core) homeAppSynced(name string, ha *homeApp, e *routerv1.AppSynced) {
	ha.isAnswered = ha.isAnswered || !c.home.node.ready
	for _, cov := range e.GetCoverage() {
		if cov.GetRegion() != c.Place.Home {
			continue
		}
		if cov.GetState() == clusterv1.CoverageState_COVERAGE_STATE_PRUNED {
			c.prune(name, ha)
		} else if !ha.subscribed {
			ha.blind = cov.GetState() != clusterv1.CoverageState_COVERAGE_STATE_STALE
		}
		return
	}
	if e.GetComplete() && len(e.GetCoverage()) > 0 { // the fleet has no such region
		c.prune(name, ha)
	}
}

// routerWord is what a router says about one machine.
type routerWord struct {
	version
	at      position
	onTrial bool
}

// hearRouter takes the router's word about a machine. While a ready node is the source, that only approves
// a version, unless the proxy is its canary.
func (c *Core) hearRouter(name string, ha *homeApp, key string, word routerWord) {
	h := &c.home
	ha.subscribed = true
	ha.routerListed = true
	if !h.nodeIsSourceOf(ha) {
		raise(h.positions.required, workerOf(key), word.at)
	}
	delete(ha.unpassed, key)
	if !h.nodeIsSourceOf(ha) && !word.onTrial {
		c.noteDeparture(name, key, ha.served.version(key), word.version, departure.Word{Stream: c.past.routerStream(), At: word.at})
	}
	switch isServed := ha.served.version(key) == word.data; {
	case word.onTrial && isServed:
		c.trial.noteChange(name, true, h.now)
	case word.onTrial:
		c.trial.noteVersion(name, key, h.now)
	case isServed && ha.machines[key] == nil:
		ha.keepInList(key)
		return
	}
	m := ha.machine(key)
	m.listNumber = ha.told.listNumber
	if word.data != m.routed && h.isRouterNews(ha, m, key, word) {
		m.latest = fromRouter
	}
	if word.data == m.node.data {
		word.data = m.node.data // so they share their memory
	}
	takesBack := m.triedIn != 0 && !word.onTrial && word.data != m.routed && ha.served.version(key) == m.routed
	m.routed = word.data
	m.routedAt = word.at
	m.byRouter = h.hearing(c.past.routerStream(), word.version, !ha.told.hasStatus)
	switch {
	case word.onTrial:
		m.triedIn = c.trial.checks + 1
		c.try(name, ha, key, word)
	case takesBack:
		m.triedIn = 0
		if c.trial.isUnchecked(name, key) { // a router that has restarted also tries rows that run well here
			c.rollBack(name, ha, key)
		}
	}
}

// isRouterNews reports whether the router's word about a machine is later than that of any node.
func (h *home) isRouterNews(ha *homeApp, m *machine, key string, word routerWord) bool {
	seen := h.positions.seen[workerOf(key)]
	switch {
	case !ha.fromNode, ha.nodeOwes:
		return true
	case word.at.IsKnown() && seen.IsKnown():
		return !word.at.Before(seen)
	}
	return !ha.told.listed && !m.lapsed
}

// try serves a version of which the proxy is the canary, although its node may not have that version. It
// skips one that would move the machine back, and a withdrawal whose replacement has yet to come from its node.
func (c *Core) try(name string, ha *homeApp, key string, word routerWord) {
	h := &c.home
	m := ha.machines[key]
	nodeBringsIt := word.data == m.node.data && !h.nodeIsBehind(key, m)
	if !h.nodeIsSourceOf(ha) || nodeBringsIt || m.hasQueued(word.data) {
		return // release serves it
	}
	served := ha.served.version(key)
	if h.movesBack(ha, key, word) || !serves(word.data) && serves(served) && ha.awaitsReplacement() {
		if word.data != served {
			c.trial.skip(name)
		}
		return
	}
	m.queue = nil
	m.aheadUntil = h.clock + trustAfter
	m.aheadAt = word.at
	raise(h.positions.tried, workerOf(key), word.at)
	c.serve(name, ha, key, word.data)
}

// movesBack reports whether the router's version of a machine may be older than the served one, or than
// its withdrawal. That happens if the router is slow, or reads a gateway that lags.
func (h *home) movesBack(ha *homeApp, key string, word routerWord) bool {
	m := ha.machines[key]
	worker := workerOf(key)
	seen := h.positions.seen[worker]
	switch {
	case !word.at.IsKnown() || !seen.IsKnown():
		return ha.hasLapsed
	case m.lapsed, !serves(m.node.data), !h.trustsNode() && h.positions.nodeIsBehind(worker, m.nodeAt):
		return word.at.Before(seen)
	case ha.served.version(key) == m.node.data:
		sent := m.nodeAt.Later(h.positions.sent[worker]) // the node has sent each change of the machine up to here
		return word.at.Before(sent)
	}
	return false
}

// awaitsReplacement reports whether the router has passed a machine of which the node has said nothing yet.
func (ha *homeApp) awaitsReplacement() bool {
	for key, m := range ha.machines { // in any order
		if serves(m.routed) && !serves(ha.served.version(key)) && !m.hasQueued(m.routed) && m.latest != fromNode {
			return true
		}
	}
	return false
}

// rollBack serves the router's version of a machine in place of one that has failed a check, or that an
// operator has denied. A machine that the node has withdrawn stays so.
func (c *Core) rollBack(name string, ha *homeApp, key string) {
	m := ha.machines[key]
	m.latest = fromRouter
	if c.home.nodeIsSourceOf(ha) && !serves(m.node.data) {
		return
	}
	m.queue = nil
	m.lapsed = false
	c.serve(name, ha, key, m.routed)
}
