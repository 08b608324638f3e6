package core

import (
	"cmp"
	"maps"
	"slices"
	"time"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	// surviveFor is how long a change at home stays on trial after it has applied. The router asks for
	// the second answer a little later.
	surviveFor = 900 * time.Millisecond

	minHungAfter = time.Second // as at the router
	maxSuspects  = 10_000
)

// Batch is what a check answers. Both numbers are zero if no router has asked.
type Batch struct {
	Watch     uint64 // number of a batch of Watch
	WatchHome uint64 // number of a batch of WatchHome
}

// trial follows the checks of a catalog that is a canary.
type trial struct {
	// Requests for the next check.
	asked       uint64
	askedAtHome uint64
	own         bool

	// The running or last check.
	checking bool
	checks   uint64 // its number
	batch    Batch
	beganAt  time.Time
	progress progress
	failing  bool // the last check that ended has failed

	home, abroad proof
	apps         map[string]tried // whose changes have not survived yet
	skipped      map[string]bool  // see TakeSkipped
}

// proof says whether the proxy has survived the changes of its home, or those of the other regions.
type proof struct {
	ahead    bool // a change on trial came after the last check began
	unproven bool // one came before it, and the check has not passed
	failed   bool // the router was told so, and takes the changes back
}

func (p *proof) isOpen() bool { return p.ahead || p.unproven }

// begin is called when a check begins. asked says that the stream with these changes wants its result.
func (p *proof) begin(asked bool) {
	*p = proof{unproven: p.ahead || p.unproven && !(p.failed && asked), failed: p.failed && !asked && !p.ahead}
}

func (p *proof) end(passed, asked bool) {
	p.unproven = p.unproven && !passed
	p.failed = !passed && (asked || p.failed)
}

// tried is an app with a change that no other proxy has checked.
type tried struct {
	check  uint64 // the number of the first check that covers the change
	atHome bool
	at     time.Time

	unchecked map[string]uint64 // machines of the home whose version has passed no check here, and the first that covers it
}

// progress is what the router hears of a check that takes long.
type progress struct {
	beganAt    time.Duration // by the clock of the home
	reportedAt time.Duration
	hung       *routerv1.CheckProgress // until a check ends, even if its stream does not last
}

func (t *trial) noteChange(app string, atHome bool, now time.Time) {
	if atHome {
		t.home.ahead = true
	} else {
		t.abroad.ahead = true
	}
	if t.apps == nil {
		t.apps = map[string]tried{}
	}
	t.apps[app] = tried{check: t.checks + 1, atHome: atHome || t.apps[app].atHome, at: now, unchecked: t.apps[app].unchecked}
}

// noteVersion records that a machine of the home gets a version which no other proxy has checked.
func (t *trial) noteVersion(app, key string, now time.Time) {
	t.noteChange(app, true, now)
	one := t.apps[app]
	if one.unchecked == nil {
		one.unchecked = map[string]uint64{}
		t.apps[app] = one
	}
	one.unchecked[key] = one.check
}

func (t *trial) isUnchecked(app, key string) bool { return t.apps[app].unchecked[key] != 0 }

func (t *trial) skip(app string) {
	if t.skipped == nil {
		t.skipped = map[string]bool{}
	}
	t.skipped[app] = true
}

// TakeSkipped returns BatchAnswer.skipped_apps for an answer to WatchHome.
func (c *Core) TakeSkipped() []string {
	apps := slices.Sorted(maps.Keys(c.trial.skipped))
	c.trial.skipped = nil
	return apps[:min(len(apps), maxSuspects)]
}

// reset must be called when a router's streams begin or end. The result of a running check is then lost.
func (t *trial) reset() {
	*t = trial{
		checks: t.checks, failing: t.failing, apps: t.apps, progress: progress{hung: t.progress.hung},
		home: proof{unproven: t.home.isOpen()}, abroad: proof{unproven: t.abroad.isOpen()},
	}
}

// AskCheck asks for a check although no batch has ended.
func (c *Core) AskCheck() { c.trial.own = c.trial.own || !c.trial.checking }

// CheckIsDue reports whether BeginCheck would begin a check.
func (c *Core) CheckIsDue() bool {
	t := &c.trial
	return (t.asked != 0 || t.askedAtHome != 0 || t.own) && !t.checking
}

// BeginCheck returns a batch that the router wants an answer to, unless a check is running. The home
// goes first, and its check does not decide about foreign changes. The caller checks the proxy with the
// result of Ready, and then calls EndCheck.
func (c *Core) BeginCheck() (batch Batch, asked bool) {
	t := &c.trial
	if !c.CheckIsDue() {
		return Batch{}, false
	}
	if t.askedAtHome != 0 {
		t.batch = Batch{WatchHome: t.askedAtHome}
		t.askedAtHome = 0
	} else {
		t.batch = Batch{Watch: t.asked}
		t.asked = 0
		t.own = false
		t.abroad.begin(t.batch.Watch != 0)
	}
	t.home.begin(t.batch.WatchHome != 0)
	t.checking = true
	t.checks++
	t.beganAt = c.home.now
	t.progress.beganAt = c.home.clock
	t.progress.reportedAt = c.home.clock
	c.routes.checking = c.routes.table
	return t.batch, true
}

// ChecksForeignChange reports whether the running check decides about a change outside the home.
func (c *Core) ChecksForeignChange() bool {
	return c.trial.batch.WatchHome == 0 && c.trial.abroad.unproven
}

// AppsOnTrial returns the apps with a change that the proxy has not survived yet, and no other proxy has
// checked before it. They are sorted.
func (c *Core) AppsOnTrial() []string { return slices.Sorted(maps.Keys(c.trial.apps)) }

// EndCheck records the result of a check.
func (c *Core) EndCheck(passed bool) {
	t := &c.trial
	checksAbroad := t.batch.WatchHome == 0
	if passed && (t.home.unproven || t.abroad.unproven) && (checksAbroad || !t.abroad.isOpen()) {
		c.routes.passed = c.routes.checking
	}
	t.home.end(passed, !checksAbroad && len(c.home.lapsed) == 0)
	if checksAbroad {
		t.abroad.end(passed, t.batch.Watch != 0)
	}
	if !t.abroad.isOpen() {
		c.past.untried = nil
	}
	t.checking = false
	t.failing = !passed
	t.progress.hung = nil
	if passed {
		c.endTries(checksAbroad)
	}
}

// endTries forgets the changes that the proxy has survived with the last check.
func (c *Core) endTries(checksAbroad bool) {
	t := &c.trial
	for name, one := range t.apps { // in any order
		if ha := c.home.apps[name]; ha != nil && one.atHome {
			for _, m := range ha.machines { // in any order
				if m.triedIn != 0 && m.triedIn <= t.checks {
					m.triedIn = 0
					c.home.due[name] = struct{}{}
				}
			}
		}
		if len(one.unchecked) > 0 {
			maps.DeleteFunc(one.unchecked, func(_ string, check uint64) bool { return check <= t.checks })
			c.home.due[name] = struct{}{}
		}
		survived := one.atHome && t.beganAt.Sub(one.at) >= surviveFor || !one.atHome && checksAbroad
		if one.check <= t.checks && survived {
			delete(t.apps, name)
		}
	}
	if len(t.apps) == 0 {
		t.apps = nil // a map keeps its size
	}
}

// OnTrial reports whether the Core has a change that has not passed a check. Such content must
// not be saved: the proxy would start with it again.
func (c *Core) OnTrial() bool {
	c.updateHome()
	return c.trial.isOpen()
}

func (t *trial) isOpen() bool { return t.home.isOpen() || t.abroad.isOpen() }

func (t *trial) isTimed() bool { return t.checking && t.progress.hung == nil }

// tickCheck tells the router that a check for the home is still running, or that any check hangs. A check
// of foreign changes is not reported as running, because the other proxies at home would wait for it.
func (c *Core) tickCheck() {
	t := &c.trial
	h := &c.home
	if !t.isTimed() {
		return
	}
	if h.clock-t.progress.beganAt >= max(c.AliveWithin, minHungAfter) {
		suspects := slices.DeleteFunc(c.AppsOnTrial(), func(app string) bool { return !t.apps[app].atHome })
		t.progress.hung = &routerv1.CheckProgress{Hung: true, Apps: suspects[:min(len(suspects), maxSuspects)]}
		c.reportHung()
		return
	}
	elapsed := h.clock - t.progress.reportedAt
	if cmp.Or(t.batch.WatchHome, t.askedAtHome) != 0 && !c.ChecksForeignChange() && elapsed >= TickEvery/2 {
		t.progress.reportedAt = h.clock
		c.report(&routerv1.CheckProgress{ElapsedMs: uint32(elapsed.Milliseconds())})
	}
}

func (c *Core) reportHung() {
	if hung := c.trial.progress.hung; hung != nil {
		c.report(hung)
	}
}

func (c *Core) report(p *routerv1.CheckProgress) {
	if r := &c.home.router; r.judges {
		r.requests = append(r.requests, &routerv1.WatchRequest{Part: &routerv1.WatchRequest_Progress{Progress: p}})
	}
}
