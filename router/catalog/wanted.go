package catalog

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

const (
	maxAsked     = 10_000 // apps that only Get has added
	maxWanted    = 50_000 // apps from which on Get and Hold add none; a router allows twice as many
	keepFor      = time.Hour
	keepEmptyFor = time.Minute
	expireEvery  = 10 * time.Second
	evictEvery   = time.Second // at most, because it looks at every app
)

// wanted is the set of apps that a catalog watches by name. Safe for concurrent use.
type wanted struct {
	changed        chan struct{} // of size 1: takeChanged has something
	changedForHome chan struct{} // of size 1: the result of all has changed
	onDemand       atomic.Bool   // the proxy has called Get or Hold

	mu        sync.Mutex // guards the fields below
	apps      map[string]*interest
	dirty     map[string]struct{} // apps that came or went since takeChanged
	asked     int                 // interests with byGet
	evictedAt time.Time
	hasList   bool // Watch was called
}

// interest says why an app is watched.
type interest struct {
	watched bool // by Watch
	holds   int
	byGet   bool      // Get has added it, so it counts for maxAsked
	usedAt  time.Time // of the last Get or release
}

func newWanted() *wanted {
	return &wanted{
		changed: make(chan struct{}, 1), changedForHome: make(chan struct{}, 1),
		apps: map[string]*interest{}, dirty: map[string]struct{}{},
	}
}

func (w *wanted) watch(app string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hasList = true
	w.add(app).watched = true
}

func (w *wanted) unwatch(app string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if it := w.apps[app]; it != nil {
		if it.watched = false; it.holds == 0 {
			w.remove(app)
		}
	}
}

func (w *wanted) hold(app string, now time.Time, hasMachines func(string) bool) (release func(), err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.apps[app] == nil && !w.makeRoom(func() bool { return len(w.apps) >= maxWanted }, now, hasMachines) {
		return nil, ErrTooManyApps
	}
	it := w.add(app)
	it.holds++
	return sync.OnceFunc(func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		it.holds, it.usedAt = it.holds-1, time.Now()
	}), nil
}

// ask notes a call of Get.
func (w *wanted) ask(app string, now time.Time, hasMachines func(string) bool) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	it := w.apps[app]
	if it == nil {
		if !w.makeRoom(func() bool { return w.asked >= maxAsked || len(w.apps) >= maxWanted }, now, hasMachines) {
			return ErrTooManyApps
		}
		it = w.add(app)
		it.byGet = true
		w.asked++
	}
	it.usedAt = now
	return nil
}

// noteDemand must be called by Get and Hold.
func (w *wanted) noteDemand() { w.onDemand.Store(true) }

// tryOut adds an app for a trial, as if it were held for a moment, and reports whether it is watched. A proxy
// with a fixed list of apps gets no other, because it may serve whatever Lookup shows.
func (w *wanted) tryOut(app string, now time.Time, hasMachines func(string) bool) bool {
	w.mu.Lock()
	isBarred := w.apps[app] == nil && w.hasList && !w.onDemand.Load()
	w.mu.Unlock()
	if isBarred {
		return false
	}
	release, err := w.hold(app, now, hasMachines)
	if err == nil {
		release()
	}
	return err == nil
}

// makeRoom reports whether one more app fits. If the set is full, it first drops the unused
// apps without machines, so that invented names do not keep real ones out. Called with mu held;
// hasMachines must not block.
func (w *wanted) makeRoom(full func() bool, now time.Time, hasMachines func(string) bool) bool {
	if full() && now.Sub(w.evictedAt) >= evictEvery {
		w.evictedAt = now
		w.removeIf(func(app string, it *interest) bool { return now.Sub(it.usedAt) >= evictEvery && !hasMachines(app) })
	}
	return !full()
}

// expire drops the apps that nobody has used for long. hasMachines must not block.
func (w *wanted) expire(now time.Time, hasMachines func(string) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.removeIf(func(app string, it *interest) bool {
		unused := now.Sub(it.usedAt)
		return unused >= keepFor || unused >= keepEmptyFor && !hasMachines(app)
	})
}

// removeIf removes the apps that nobody watches or holds, and for which unused returns true.
// Called with mu held.
func (w *wanted) removeIf(unused func(string, *interest) bool) {
	for app, it := range w.apps {
		if !it.watched && it.holds == 0 && unused(app, it) {
			w.remove(app)
		}
	}
}

// add returns the interest in an app, and adds it if there is none. Called with mu held.
func (w *wanted) add(app string) *interest {
	if w.apps[app] == nil {
		app = strings.Clone(app) // it may be part of a large request
		w.apps[app] = &interest{}
		w.markDirty(app)
	}
	return w.apps[app]
}

// remove is called with mu held.
func (w *wanted) remove(app string) {
	if w.apps[app].byGet {
		w.asked--
	}
	delete(w.apps, app)
	w.markDirty(app)
}

// markDirty is called with mu held. An app comes and goes in turn, so its second change
// undoes the first; that bounds dirty while no router takes the changes.
func (w *wanted) markDirty(app string) {
	wakeup.Send(w.changedForHome)
	if _, ok := w.dirty[app]; ok {
		delete(w.dirty, app)
		return
	}
	w.dirty[app] = struct{}{}
	wakeup.Send(w.changed)
}

func (w *wanted) has(app string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.apps[app] != nil
}

// isListed reports whether Watch has added an app. Get and Hold may have their names from visitors.
func (w *wanted) isListed(app string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	it := w.apps[app]
	return it != nil && it.watched
}

// all returns the apps in no order.
func (w *wanted) all() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Collect(maps.Keys(w.apps))
}

// takeChanged returns the apps that came and went since the last call, or since takeAll.
func (w *wanted) takeChanged() (came, went []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, app := range slices.Sorted(maps.Keys(w.dirty)) {
		if w.apps[app] != nil {
			came = append(came, app)
		} else {
			went = append(went, app)
		}
	}
	clear(w.dirty)
	return came, went
}

// takeAll is takeChanged for a new stream: it returns all apps, and those that went.
func (w *wanted) takeAll() (all, went []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	went = slices.DeleteFunc(slices.Sorted(maps.Keys(w.dirty)), func(app string) bool { return w.apps[app] != nil })
	clear(w.dirty)
	return slices.Sorted(maps.Keys(w.apps)), went
}
