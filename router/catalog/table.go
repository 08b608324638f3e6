package catalog

import (
	"cmp"
	"hash/maphash"
	"iter"
	"math/bits"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// table is the hash table that lookups read; it has one writer. Apps are stored in pages
// that are never modified once readers can see them: a change builds a new page and
// publishes it with one atomic store. So a change costs the same for any number of apps,
// and a lookup reads about as much memory as one in a Go map.
type table struct {
	seed  maphash.Seed
	pages atomic.Pointer[[]atomic.Pointer[page]]
	stale atomic.Int64 // since when everything is outdated, in Unix nanoseconds; zero if it is current
	size  atomic.Int64 // number of apps; only the writer changes it

	routes  atomic.Pointer[route.Table]
	drained atomic.Bool

	replacing sync.Mutex // held while apps and routes may not fit each other; lookups do not take it
}

const (
	pageSize = 8
	maxFill  = 5 // average number of apps per page; above it, the table grows by a quarter
	minPages = 16
)

// page has one cache line for its head and one for each app.
type page struct {
	tags     uint64 // one byte of the hash of each app; zero for an empty slot
	overflow *page  // overflow page; nil for 19 of 20 pages
	_        [6]uint64
	apps     [pageSize]entry
}

// entry is the data of one app: its View, packed into one cache line.
type entry struct {
	name      string
	endpoints []Endpoint
	rare      *rare // nil for most apps
	stale     int64 // since when the oldest part is outdated, in Unix nanoseconds; zero if all are current
	idle      uint32

	complete, whole, covered, wasCovered bool
}

// rare is the part of a View that most apps do not have.
type rare struct {
	unhealthy, candidates []Endpoint
	asleep                []Endpoint
	comingUntil           time.Time // until when Get waits for a machine that is on its way; zero for none
	draws                 *draws    // nil for a small app
}

func newTable() *table {
	t := &table{seed: maphash.MakeSeed()}
	t.pages.Store(new(make([]atomic.Pointer[page], minPages)))
	return t
}

// get returns an app's entry, or nil if there is none.
func (t *table) get(app string) *entry {
	pages, hash := *t.pages.Load(), maphash.String(t.seed, app)
	for p := pageOf(pages, hash).Load(); p != nil; p = p.overflow {
		for m := matches(p.tags, tagOf(hash)); m != 0; m &= m - 1 {
			if e := &p.apps[bits.TrailingZeros64(m)/8]; e.name == app {
				return e
			}
		}
	}
	return nil
}

func pageOf(pages []atomic.Pointer[page], hash uint64) *atomic.Pointer[page] {
	i, _ := bits.Mul64(hash, uint64(len(pages)))
	return &pages[i]
}

func tagOf(hash uint64) uint8 { return uint8(hash) | 1 }

// matches returns a word with the high bit set in each byte where tags has tag. A few other
// bytes may match too; get compares the names anyway.
func matches(tags uint64, tag uint8) uint64 {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	x := tags ^ ones*uint64(tag)
	return (x - ones) &^ x & highs
}

// replace replaces apps; a nil value removes the app. Only one goroutine may call it.
// AllApps comes last, so a reader that finds the list complete also finds its apps and routes.
func (t *table) replace(apps map[string]*core.App, routes *route.Table) {
	t.replacing.Lock()
	defer t.replacing.Unlock()
	for name, app := range apps {
		if name != AllApps {
			t.set(name, app)
		}
	}
	t.routes.Store(routes)
	if list, ok := apps[AllApps]; ok {
		t.set(AllApps, list)
	}
}

func (t *table) set(name string, app *core.App) {
	pages, hash := *t.pages.Load(), maphash.String(t.seed, name)
	at := pageOf(pages, hash)
	var next *page
	before, after := 0, 0
	for e := range at.Load().all() {
		if before++; e.name != name {
			next, after = next.with(*e, maphash.String(t.seed, e.name)), after+1
		}
	}
	if app != nil {
		next, after = next.with(show(name, app), hash), after+1
	}
	at.Store(next)
	t.size.Add(int64(after - before))
	if t.len() > maxFill*len(pages) {
		t.resize(len(pages) * 5 / 4)
	} else if len(pages) > minPages && 8*t.len() < maxFill*len(pages) {
		t.resize(len(pages) / 2)
	}
}

func (t *table) resize(n int) {
	next := make([]atomic.Pointer[page], n)
	old := *t.pages.Load()
	for i := range old {
		for e := range old[i].Load().all() {
			hash := maphash.String(t.seed, e.name)
			at := pageOf(next, hash)
			at.Store(at.Load().with(*e, hash))
		}
	}
	t.pages.Store(&next)
}

// with adds an app to a page that readers cannot see yet. A nil page is an empty one.
func (p *page) with(e entry, hash uint64) *page {
	if p == nil {
		p = &page{}
	}
	for i := range pageSize {
		if !p.taken(i) {
			p.tags |= uint64(tagOf(hash)) << (8 * i)
			p.apps[i] = e
			return p
		}
	}
	p.overflow = p.overflow.with(e, hash)
	return p
}

func (p *page) taken(i int) bool { return uint8(p.tags>>(8*i)) != 0 }

func (p *page) all() iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		for ; p != nil; p = p.overflow {
			for i := range pageSize {
				if p.taken(i) && !yield(&p.apps[i]) {
					return
				}
			}
		}
	}
}

func show(name string, app *core.App) entry {
	out := entry{
		name: name, endpoints: app.Endpoints, idle: app.Idle,
		complete: app.Complete, whole: app.Whole, covered: app.Covered, wasCovered: app.WasCovered,
	}
	switch {
	case app.Candidates != nil:
		out.rare = &rare{unhealthy: app.Unhealthy, candidates: app.Candidates, asleep: app.Asleep}
	case !app.ComingSince.IsZero(): // it has no endpoints, so no candidates
		out.rare = &rare{comingUntil: app.ComingSince.Add(patience.Coming), asleep: app.Asleep}
	case len(app.Asleep) > 0:
		out.rare = &rare{candidates: app.Endpoints, asleep: app.Asleep}
	}
	if max(len(app.Endpoints), len(app.Candidates)) >= minDrawn {
		out.rare = cmp.Or(out.rare, &rare{candidates: app.Endpoints})
		out.rare.draws = &draws{}
	}
	if !app.StaleSince.IsZero() {
		out.stale = app.StaleSince.UnixNano()
	}
	return out
}

// names returns the names of all apps, in no order.
func (t *table) names() []string {
	out := make([]string, 0, t.len())
	pages := *t.pages.Load()
	for i := range pages {
		for e := range pages[i].Load().all() {
			out = append(out, e.name)
		}
	}
	return out
}

func (t *table) len() int { return int(t.size.Load()) }

// age returns the time since then, given in Unix nanoseconds.
func age(since int64) time.Duration { return max(1, time.Since(time.Unix(0, since))) }
