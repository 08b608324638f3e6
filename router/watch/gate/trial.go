package gate

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/router/content"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// foreignTries is how many foreign proxies may vanish with an app's rows, and not return. The first one may
// have lost its host. A proxy that returns says itself whether a row has killed it.
const foreignTries = 2

// trial says who tries the rows of an app.
type trial struct {
	asked     []Watcher // sorted; they have a question about each row that may pass
	tester    string    // name of the foreign proxy that goes first; empty for none
	testedAt  Watcher   // its connection; zero while it has none
	triesLeft int       // zero once a proxy has withheld a row, so no further one gets it

	homeTries  bool          // a proxy of the home counts
	lostAtHome string        // name of one that vanished or broke in the trial, and has not returned
	vacantAt   time.Duration // when none last did; the foreign proxy gets no later row

	// Who does not load the app, by name. A foreign proxy speaks for all of its home, which have the same pools.
	unconcerned      map[string]bool
	unconcernedHomes map[fleet.Region]bool
}

func newTrial() trial { return trial{triesLeft: foreignTries} }

// hasFailed reports whether a proxy may have died of the rows.
func (t *trial) hasFailed(p *proxies) bool {
	_, isAway := p.away[t.tester]
	return t.triesLeft < foreignTries || isAway || t.lostAtHome != ""
}

// Settle decides who tries the rows that have changed, and passes those that nobody can try.
func (g *Gate) Settle() {
	if len(g.due) == 0 {
		return
	}
	names := slices.Sorted(maps.Keys(g.due))
	g.due = map[fleet.App]struct{}{} // a cleared map would keep its size
	for _, name := range names {
		if a := g.apps[name]; a != nil && len(a.rows) > 0 {
			g.settle(a)
		}
	}
}

func (g *Gate) settle(a *app) {
	if g.deniesApp(a.name) {
		g.setTrial(a, nil, 0)
		return
	}
	if g.off {
		clear(a.denied)
		g.passAll(a)
		return
	}
	atHome, homeTries := g.proxies.atHome(a.unconcerned)
	if slices.ContainsFunc(append(atHome, a.testedAt), func(w Watcher) bool { return g.proxies.connected[w].withholdsFrom(a) }) {
		a.triesLeft = 0
	}
	if a.tester != "" && !g.proxies.counts(a.tester) {
		a.tester = ""
		a.triesLeft = max(a.triesLeft-1, 0)
	}
	if a.lostAtHome != "" && !homeTries {
		a.tester = ""
	}
	g.noteHome(a, homeTries)
	needsTester := !homeTries && a.lostAtHome == "" && a.tester == "" && a.triesLeft > 0
	if needsTester && !g.chooseTester(a) && a.triesLeft == foreignTries {
		g.passAll(a)
		return
	}
	g.setTrial(a, atHome, g.proxies.connectionOf(a.tester))
}

// noteHome gives the foreign proxy all rows while no proxy of the home counts.
func (g *Gate) noteHome(a *app, homeTries bool) {
	if !homeTries {
		a.vacantAt = g.now
	}
	if a.homeTries && !homeTries {
		for _, k := range a.keys() {
			g.watchers.Resend(a.name, k, a.testedAt)
		}
	}
	a.homeTries = homeTries
}

func (g *Gate) passAll(a *app) {
	for _, k := range a.keys() {
		if g.mayPass(a, k) {
			g.pass(a, k, !g.off)
		}
	}
}

// chooseTester looks for a foreign proxy that watches an app, and reports whether there is one. It takes
// only one that has just spoken, or a proxy that was dead before would hold the app.
func (g *Gate) chooseTester(a *app) bool {
	var silent []*proxy
	for _, w := range g.watchers.Of(a.name) {
		switch p := g.proxies.connected[w]; {
		case p == nil || !p.Works || p.Home == g.region || a.unconcerned[p.Name] || a.unconcernedHomes[p.Home]:
		case g.now-p.heardAt < patience.Survival:
			a.tester = p.Name
			return true
		default:
			silent = append(silent, p)
		}
	}
	for _, p := range silent {
		if !p.pinged {
			p.pinged = true
			g.queue(p, "", follow.Key{})
		}
	}
	return len(silent) > 0
}

// setTrial sets who is asked about an app's rows, and which foreign watcher gets them.
func (g *Gate) setTrial(a *app, asked []Watcher, tester Watcher) {
	if before := a.testedAt; before != tester {
		a.testedAt = tester
		for _, k := range a.keys() {
			g.watchers.Resend(a.name, k, before, tester)
		}
		g.watchers.StatusChanged(a.name)
	}
	if tester != 0 {
		asked = append(asked, tester)
	}
	slices.Sort(asked)
	before := a.asked
	a.asked = asked
	for _, w := range slices.Concat(before, asked) {
		_, wasAsked := slices.BinarySearch(before, w)
		_, isAsked := slices.BinarySearch(asked, w)
		if p := g.proxies.connected[w]; p != nil && wasAsked != isAsked {
			for k := range a.rows { // in any order
				g.queue(p, a.name, k)
			}
		}
	}
}

// askAgain must be called when a row has changed, passed or ended.
func (g *Gate) askAgain(a *app, k follow.Key) {
	for _, w := range a.asked {
		if p := g.proxies.connected[w]; p != nil {
			g.queue(p, a.name, k)
		}
	}
}

func (g *Gate) queue(p *proxy, name fleet.App, k follow.Key) {
	if len(p.questions) == 0 {
		g.watchers.Wake(p.id)
	}
	if p.questions[name] == nil {
		p.questions[name] = map[follow.Key]struct{}{}
	}
	p.questions[name][k] = struct{}{}
}

// Question asks a proxy about rows of an app. The empty app asks only for an answer.
type Question struct {
	App  fleet.App
	Rows []RowVersion
}

// RowVersion is a row with a digest. In a Question, the digest zero withdraws an earlier one.
type RowVersion struct {
	follow.Key
	Digest content.Digest
}

// TakeQuestions returns the questions for a watcher since the last call.
func (g *Gate) TakeQuestions(w Watcher) (out []Question) {
	p := g.proxies.connected[w]
	if p == nil || len(p.questions) == 0 {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(p.questions)) {
		q := Question{App: name}
		a := g.apps[name]
		for _, k := range slices.SortedFunc(maps.Keys(p.questions[name]), follow.Compare) {
			one := RowVersion{Key: k}
			if r := a.row(k); r != nil && g.mayPass(a, k) && slices.Contains(a.asked, w) {
				one.Digest = r.newest.Digest
			}
			q.Rows = append(q.Rows, one)
		}
		if len(q.Rows) > 0 {
			out = append(out, q)
		}
	}
	p.questions = map[fleet.App]map[follow.Key]struct{}{}
	return out
}

// Answer takes a proxy's answer to a Question. untested says that it does not load the app.
func (g *Gate) Answer(w Watcher, name fleet.App, survived []RowVersion, untested bool) {
	p := g.proxies.connected[w]
	if p == nil {
		return
	}
	p.heardAt = g.now
	if p.pinged {
		p.pinged = false
		g.markAllDue()
	}
	a := g.apps[name]
	if a == nil || !slices.Contains(a.asked, w) {
		return
	}
	if untested {
		a.dismiss(p, g.region)
		g.due[name] = struct{}{}
	}
	for _, one := range survived {
		if r := a.rows[one.Key]; r != nil && one.Digest.Covers(r.newest.Digest) && g.mayPass(a, one.Key) {
			g.pass(a, one.Key, false)
			delete(p.questions[name], one.Key) // it has answered
		}
	}
}

// dismiss takes a proxy out of the trial.
func (t *trial) dismiss(p *proxy, region fleet.Region) {
	if t.unconcerned == nil {
		t.unconcerned = map[string]bool{}
		t.unconcernedHomes = map[fleet.Region]bool{}
	}
	t.unconcerned[p.Name] = true
	if p.Home != region {
		t.unconcernedHomes[p.Home] = p.Home != ""
		t.tester = ""
	}
}
