package gate

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/router/content"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// Hold is a row that has waited at the border for patience.Hold, or that a proxy withholds.
type Hold struct {
	Region fleet.Region
	App    fleet.App
	follow.Key
	Proxies []string // that withhold it; if none does, those that should try it. Holds may share it.
	Since   time.Duration
	Denied  bool // by an operator, or by the control file
	AtHome  bool // the proxies of its home have got it
	Waits   bool // it has not gone abroad
}

// mayPass reports whether a survival would pass a row.
func (g *Gate) mayPass(a *app, k follow.Key) bool {
	return !a.isDenied(k) && !g.deniesApp(a.name)
}

func (a *app) isDenied(k follow.Key) bool {
	_, denied := a.denied[k]
	return denied
}

// reviewDenial ends the denial of a row whose content has changed.
func (a *app) reviewDenial(k follow.Key, newest content.Digest) {
	switch d, denied := a.denied[k]; {
	case !denied:
	case d == 0:
		a.denied[k] = newest
	case !d.Same(newest):
		delete(a.denied, k)
	}
}

// Holds returns the holds, sorted by app and row.
func (g *Gate) Holds() []Hold {
	type name struct {
		app fleet.App
		key follow.Key
	}
	holds := map[name]Hold{}
	for _, p := range g.proxies.connected { // in any order
		for _, row := range p.Withheld {
			h, found := holds[name{row.App, row.Key}]
			if !found {
				h = Hold{Region: g.region, App: row.App, Key: row.Key, Since: row.Since}
			}
			h.Proxies = append(h.Proxies, p.Name)
			h.Since = min(h.Since, row.Since)
			h.AtHome = h.AtHome || p.Home == g.region
			holds[name{row.App, row.Key}] = h
		}
	}
	for name, h := range holds { // in any order
		slices.Sort(h.Proxies)
		h.Proxies = slices.Compact(h.Proxies)
		holds[name] = h
	}
	for _, a := range g.apps { // in any order
		testers := g.testers(a)
		for k, r := range a.rows { // in any order
			h, isWithheld := holds[name{a.name, k}]
			if !isWithheld {
				h = Hold{Region: g.region, App: a.name, Key: k, Since: r.since, AtHome: a.tester == ""}
			}
			h.Waits = true
			h.Denied = !g.mayPass(a, k)
			if !isWithheld && !g.deniesApp(a.name) {
				h.Proxies = testers
			}
			if isWithheld || h.Denied || g.now-r.since >= patience.Hold {
				holds[name{a.name, k}] = h
			}
		}
	}
	return slices.SortedFunc(maps.Values(holds), func(a, b Hold) int { return cmp.Or(cmp.Compare(a.App, b.App), follow.Compare(a.Key, b.Key)) })
}

// testers returns the names of the proxies for which an app's rows wait.
func (g *Gate) testers(a *app) []string {
	if a.tester != "" {
		return []string{a.tester}
	}
	if a.lostAtHome != "" && !a.homeTries {
		return []string{a.lostAtHome}
	}
	return slices.DeleteFunc(g.proxies.namesAtHome(), func(name string) bool { return a.unconcerned[name] })
}

// namesAtHome returns the region's own proxies that are connected or expected, sorted.
func (ps *proxies) namesAtHome() (names []string) {
	for _, p := range ps.home {
		names = append(names, p.Name)
	}
	for name, a := range ps.away { // in any order
		if a.atHome {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// holdsOf returns the holds of a machine. The empty id stands for all of the worker that are not denied.
func (g *Gate) holdsOf(k follow.Key) []Hold {
	return slices.DeleteFunc(g.Holds(), func(h Hold) bool {
		named := h.ID == k.ID || k.ID == "" && !h.Denied
		return h.Worker != k.Worker || !named
	})
}

// Release passes the rows that holdsOf finds, and returns their holds. The caller tells the proxies that
// withhold them.
func (g *Gate) Release(k follow.Key) []Hold {
	holds := g.holdsOf(k)
	for _, h := range holds {
		if a := g.apps[h.App]; a.row(h.Key) != nil {
			g.pass(a, h.Key, true)
		}
	}
	return holds
}

// Deny keeps the rows that holdsOf finds in their region until they change, and returns their holds. It
// leaves out those that have passed already.
func (g *Gate) Deny(k follow.Key) []Hold {
	holds := slices.DeleteFunc(g.holdsOf(k), func(h Hold) bool { return !h.Waits })
	for _, h := range holds {
		a := g.apps[h.App]
		a.denied[h.Key] = a.rows[h.Key].newest.Digest
		g.askAgain(a, h.Key)
		g.watchers.Resend(a.name, h.Key, a.testedAt)
		if len(a.denied) == len(a.rows) { // the operator has found the culprits, so later rows get a trial of their own
			a.triesLeft = foreignTries
			a.lostAtHome = ""
		}
		g.watchers.StatusChanged(a.name)
	}
	return holds
}
