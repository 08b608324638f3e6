// Package directorycopy keeps the router's copy of the global directory. A Copy says which regions
// exist and which apps they run. A Follower updates it from one global node at a time. A last-good
// file saves it for the next start, so that the router answers without any global node.
//
// Package directory has the rules for one region's rows. This package adds the locks and the I/O.
// Each region has its own lock, so a large region delays no question about another one.
package directorycopy

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
)

// lockedRegion is the copy of one region's rows, with its own lock.
type lockedRegion struct {
	mu     sync.Mutex
	region *directory.Region
	vacant bool // see health.Region.Vacant
}

// with calls fn with the lock held, and releases it also if fn panics.
func (h *lockedRegion) with(fn func(*directory.Region)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	fn(h.region)
}

// Config configures a Copy.
type Config struct {
	Fleet      string
	Now        func() instant.Instant                               // required
	OnAppMoved func(region fleet.Region, app fleet.App, there bool) // called when an app came to a region or left it; may be nil
	OnRemoval  func(region fleet.Region, number int64)              // called with each directory.Entry.Removal, before the entry is merged; may be nil
}

// Copy is the router's copy of the global directory. Safe for concurrent use.
type Copy struct {
	cfg Config

	regions   atomic.Pointer[map[fleet.Region]*lockedRegion] // replaced as a whole, never modified
	exclusive atomic.Pointer[exclusiveCounts]                // the last result of ExclusiveApps; nil before the first
	dirty     atomic.Bool                                    // changed since it was last written to the file

	mu           sync.Mutex      // guards the fields below; held only briefly
	answeredAt   instant.Instant // when a global node last answered
	everAnswered bool            // answeredAt is set, perhaps from the last-good file
	answeredHere bool            // a global node answered this process
	followed     string
	snapshot     *snapshotSource // in progress, or nil
}

type snapshotSource struct {
	source  string
	replace bool
}

// New returns an empty copy.
func New(cfg Config) *Copy {
	c := &Copy{cfg: cfg}
	c.regions.Store(&map[fleet.Region]*lockedRegion{})
	return c
}

// load takes over the content of a last-good file.
func (c *Copy) load(f directory.File) {
	m := make(map[fleet.Region]*lockedRegion, len(f.Regions))
	for _, r := range f.Regions {
		m[r.Name()] = &lockedRegion{region: r}
	}
	c.regions.Store(&m)
	if f.Heard != 0 {
		c.answeredAt, c.everAnswered = directory.FromFile(f.Heard, c.cfg.Now()), true
	}
}

// Names returns the names of the regions, sorted.
func (c *Copy) Names() []fleet.Region { return slices.Sorted(maps.Keys(*c.regions.Load())) }

// Counted returns the names of the regions that a complete answer must cover, sorted. A region
// counts from its first report. If none has reported, all count, so that no answer is complete.
func (c *Copy) Counted() []fleet.Region {
	if names := slices.DeleteFunc(c.Names(), func(name fleet.Region) bool { return !c.hasReported(name) }); len(names) > 0 {
		return names
	}
	return c.Names()
}

func (c *Copy) hasReported(name fleet.Region) (reported bool) {
	c.with(name, func(r *directory.Region) { reported = r.HasReported() })
	return reported
}

func (c *Copy) get(name fleet.Region) (*lockedRegion, bool) {
	h, ok := (*c.regions.Load())[name]
	return h, ok
}

// with calls fn with a region's lock held, unless there is no such region.
func (c *Copy) with(name fleet.Region, fn func(*directory.Region)) {
	if h, ok := c.get(name); ok {
		h.with(fn)
	}
}

// each calls fn for one region after the other, sorted by name, with its lock held.
func (c *Copy) each(fn func(*directory.Region)) {
	for _, name := range c.Names() {
		c.with(name, fn)
	}
}

// getOrAdd returns a region's copy, and creates it if there is none.
func (c *Copy) getOrAdd(name fleet.Region) *lockedRegion {
	if h, ok := c.get(name); ok {
		return h
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if h, ok := c.get(name); ok {
		return h
	}
	h := &lockedRegion{region: directory.NewRegion(c.cfg.Fleet, name, c.cfg.Now())}
	if c.snapshot != nil {
		h.region.BeginSnapshot(c.snapshot.source, c.snapshot.replace)
	}
	m := maps.Clone(*c.regions.Load())
	m[name] = h
	c.regions.Store(&m)
	return h
}

// beginSnapshot starts a snapshot from the global node source. It reports whether the
// snapshot replaces the copy, because the copy is too old to be merged.
func (c *Copy) beginSnapshot(source string) (replace bool) {
	c.mu.Lock()
	replace = c.everAnswered && c.cfg.Now().Since(c.answeredAt) > directory.MaxAge
	c.snapshot = &snapshotSource{source, replace}
	c.mu.Unlock()
	c.each(func(r *directory.Region) { r.BeginSnapshot(source, replace) })
	return replace
}

// merge merges an entry and reports whether that changed the copy.
func (c *Copy) merge(e directory.Entry) bool {
	if number, ok := e.Removal(); ok && c.cfg.OnRemoval != nil {
		c.cfg.OnRemoval(e.Region, number)
	}
	if _, ok := c.get(e.Region); !ok && e.Removed {
		return false
	}
	changed, removed := false, false
	var was, is appreport.Class
	c.getOrAdd(e.Region).with(func(r *directory.Region) {
		was = r.Class(e)
		changed, removed = r.Merge(e, c.cfg.Now()), r.Removed()
		is = r.Class(e)
	})
	if c.cfg.OnAppMoved != nil && (was == 0) != (is == 0) && !c.inSnapshot() {
		c.cfg.OnAppMoved(e.Region, e.Presence.App, is > 0)
	}
	if removed {
		c.removeRegion(e.Region)
	}
	if changed {
		c.dirty.Store(true)
	}
	return changed
}

// endSnapshot ends the snapshot and returns the regions in which it changed something.
func (c *Copy) endSnapshot() (changed []fleet.Region) {
	c.mu.Lock()
	c.snapshot = nil
	c.mu.Unlock()
	c.each(func(r *directory.Region) {
		if r.EndSnapshot(c.cfg.Now()) {
			changed = append(changed, r.Name())
		}
	})
	if len(changed) > 0 {
		c.dirty.Store(true)
	}
	return changed
}

// inSnapshot reports whether a snapshot is in progress. Its entries are no changes to tell
// users about.
func (c *Copy) inSnapshot() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.snapshot != nil
}

func (c *Copy) removeRegion(name fleet.Region) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := maps.Clone(*c.regions.Load())
	delete(m, name)
	c.regions.Store(&m)
}

// confirm merges a region's confirmation and reports whether that changed rows.
// Confirmations of unknown regions are ignored.
func (c *Copy) confirm(conf directory.Confirmation) bool {
	changed := false
	c.with(conf.Region, func(r *directory.Region) { changed = r.Confirm(conf, c.cfg.Now()) })
	if changed {
		c.dirty.Store(true)
	}
	return changed
}

// setAnswered records that the global node source answered a request sent at asked, after
// its whole snapshot.
func (c *Copy) setAnswered(source string, asked instant.Instant) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.answeredAt, c.everAnswered, c.answeredHere, c.followed = asked, true, true, source
}

func (c *Copy) unfollow() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.followed, c.snapshot = "", nil
}

// Age returns the time since a global node last answered, negative for never: here counts
// answers to this process only, ever also those recorded in the last-good file.
func (c *Copy) Age() (here, ever time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	here, ever = -1, -1
	if c.everAnswered {
		ever = c.cfg.Now().Since(c.answeredAt)
	}
	if c.answeredHere {
		here = ever
	}
	return here, ever
}

// Following returns the name of the global node that the router follows, or "".
func (c *Copy) Following() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.followed
}

// AppStatuses returns every counted region's status for an app, sorted by region.
func (c *Copy) AppStatuses(app fleet.App) []directory.AppStatus {
	names := c.Counted()
	out := make([]directory.AppStatus, 0, len(names))
	for _, name := range names {
		if s, ok := c.AppStatus(name, app); ok {
			out = append(out, s)
		}
	}
	return out
}

// AppStatus returns a region's status for an app, or false if there is no such region. The empty
// app stands for all apps that the region is not known to run.
func (c *Copy) AppStatus(name fleet.Region, app fleet.App) (directory.AppStatus, bool) {
	h, ok := c.get(name)
	if !ok {
		return directory.AppStatus{}, false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	st := h.region.AppStatus(app, c.cfg.Now())
	st.Draining = st.Draining || h.vacant && !h.region.AppStatus("", c.cfg.Now()).Part.State.Covered()
	return st, true
}

// Runs reports whether the directory has machines of an app in a region.
func (c *Copy) Runs(region, app string) bool {
	status, _ := c.AppStatus(fleet.Region(region), fleet.App(app))
	return status.Class > 0
}

// SetVacant records whether all hosts of a region have expired. No node is left there to say so of their
// machines, so the region counts as drained until it reports again.
func (c *Copy) SetVacant(name fleet.Region, vacant bool) {
	if h, ok := c.get(name); ok {
		h.with(func(*directory.Region) { h.vacant = vacant })
	}
}

// Record returns the region's report about itself, and its number of apps.
func (c *Copy) Record(name fleet.Region) (rec appreport.Region, apps int) {
	rec.Name = name
	c.with(name, func(r *directory.Region) { rec, apps = r.Record(), r.AppCount() })
	return rec, apps
}

// Removal returns directory.Region.Removal of a region.
func (c *Copy) Removal(name fleet.Region) (number int64, ok bool) {
	c.with(name, func(r *directory.Region) { number, ok = r.Removal() })
	return number, ok
}

// EachApp calls fn for each app of each region, in the order of regions.
func (c *Copy) EachApp(fn func(region fleet.Region, app fleet.App, class appreport.Class)) {
	c.each(func(r *directory.Region) {
		r.EachApp(func(app fleet.App, class appreport.Class) { fn(r.Name(), app, class) })
	})
}

// Apps returns the apps of a region, sorted.
func (c *Copy) Apps(name fleet.Region) (out []fleet.App) {
	c.with(name, func(r *directory.Region) { out = r.Apps() })
	return out
}

// missingApps returns the number of apps that the last snapshot lacked and whose region has
// not confirmed that they are gone.
func (c *Copy) missingApps() int {
	n := 0
	c.each(func(r *directory.Region) { n += r.MissingCount() })
	return n
}

// ForHub returns the copy as the hub needs it.
func (c *Copy) ForHub() hub.Directory { return hubDirectory{c} }

// hubDirectory is a Copy as a hub.Directory.
type hubDirectory struct{ copy *Copy }

func (d hubDirectory) Regions() []fleet.Region              { return d.copy.Names() }
func (d hubDirectory) Apps(region fleet.Region) []fleet.App { return d.copy.Apps(region) }

func (d hubDirectory) AppStatus(region fleet.Region, app fleet.App) (status directory.AppStatus, ok bool) {
	d.copy.with(region, func(r *directory.Region) { status, ok = r.WatchStatus(app, d.copy.cfg.Now()), true })
	return status, ok
}

func (d hubDirectory) AppCount(region fleet.Region) int {
	_, apps := d.copy.Record(region)
	return apps
}

func (d hubDirectory) ListAge() time.Duration {
	_, ever := d.copy.Age()
	return ever
}
