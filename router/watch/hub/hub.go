// Package hub connects the watches of a router: one Feed for each region, one Client for each
// watcher, and the canaries between them. Packages regionwatch and clientwatch add the streams and
// goroutines, and the simulators add virtual ones, so all of them run the same code.
//
// An update of a machine takes this path:
//
//	Feed.Update      stores it in the region's watch.Region, which reports it to the canaries
//	Client.Step      sends it to one proxy, in a batch
//	Client.Handle    takes that proxy's answer; the region then queues it for all others
//	Client.Step      combines it with the app's machines in other regions, and sends it
//
// The package does no I/O, starts no goroutine, and gets its clock and its locks from the caller.
// Each Feed has a lock of its own, so a region delays no other one. A Feed holds that lock while
// it takes the Hub's, so that its notes and orders stay in order. No callback is made under a lock.
//
// This package is not a supported API: any release may change it.
package hub

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

// Directory is the router's copy of the global directory.
type Directory interface {
	Regions() []fleet.Region // sorted
	// AppStatus returns false for a region that it does not have. The empty app stands for
	// all apps that the region is not known to run.
	AppStatus(fleet.Region, fleet.App) (directory.AppStatus, bool)
	Apps(fleet.Region) []fleet.App // sorted
	AppCount(fleet.Region) int
	ListAge() time.Duration // since a global node confirmed the list of regions; negative for never
}

// Locker is a mutex.
type Locker interface {
	Lock()
	Unlock()
}

// Config configures a Hub. Its functions must not block.
type Config struct {
	Directory  Directory
	Now        func() instant.Instant
	Feed       func(fleet.Region) *Feed // returns a region's feed, which it makes with NewFeed the first time
	Reschedule func()                   // Advance must be called sooner than it has said
	Report     func(canary.Event)       // nil discards
	DeniedApps func() []string          // apps that no client gets; nil means none
	NewLock    func() Locker            // nil if one goroutine makes all calls
	NoCanary   bool                     // every change goes to all clients at once, and that cannot be switched
	NoAsking   bool                     // the directory alone says that an app runs nowhere; only for simulations
}

// Hub has the canaries and the clients of one router. Safe for concurrent use, given
// Config.NewLock.
type Hub struct {
	cfg Config

	mu       Locker // guards the fields below
	canaries *canary.Core
	clients  map[canary.Watcher]*Client
	timerAt  time.Duration    // when the caller will call Advance
	removals map[string]int64 // see SetRemoval; replaced as a whole, never modified
}

type noLock struct{}

func (noLock) Lock()   {}
func (noLock) Unlock() {}

// New returns a Hub without clients.
func New(cfg Config) *Hub {
	if cfg.NewLock == nil {
		cfg.NewLock = func() Locker { return noLock{} }
	}
	if cfg.DeniedApps == nil {
		cfg.DeniedApps = func() []string { return nil }
	}
	if cfg.Report == nil {
		cfg.Report = func(canary.Event) {}
	}
	h := &Hub{cfg: cfg, mu: cfg.NewLock(), canaries: canary.New(), clients: map[canary.Watcher]*Client{}}
	h.canaries.SetOff(cfg.NoCanary)
	return h
}

// Advance does what is due, and returns how soon it must be called again: within a second. off
// switches the canaries off.
func (h *Hub) Advance(off bool) (wait time.Duration) {
	regions := h.regionSettings()
	h.Canaries(func(core *canary.Core) {
		core.SetRegions(regions)
		core.SetOff(off || h.cfg.NoCanary)
		now := h.cfg.Now().Mono
		h.timerAt = min(core.Next(), now+time.Second)
		wait = max(h.timerAt-now, 0)
	})
	return wait
}

func (h *Hub) regionSettings() map[fleet.Region]canary.Region {
	out := map[fleet.Region]canary.Region{}
	for _, name := range h.cfg.Directory.Regions() {
		st, _ := h.cfg.Directory.AppStatus(name, "")
		out[name] = canary.Region{Locality: st.Locality, HomeOnly: st.HomeOnly, Draining: st.Draining}
	}
	return out
}

// Canaries calls fn with the canaries, and carries out what follows.
func (h *Hub) Canaries(fn func(*canary.Core)) { h.carryOut(h.locked(fn)) }

// effects is what remains to be done after a call of the canaries, without any lock.
type effects struct {
	batches    []*Client      // that have one to send
	regions    []fleet.Region // that have orders
	events     []canary.Event
	reschedule bool
}

func (h *Hub) locked(fn func(*canary.Core)) (e effects) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.canaries.Advance(h.cfg.Now().Mono)
	fn(h.canaries)
	for _, id := range h.canaries.TakeToWake() {
		if c := h.clients[id]; c != nil {
			e.batches = append(e.batches, c)
		}
	}
	e.regions, e.events = h.canaries.Ordered(), h.canaries.TakeEvents()
	if next := h.canaries.Next(); next < h.timerAt {
		h.timerAt, e.reschedule = next, true
	}
	return e
}

func (h *Hub) carryOut(e effects) {
	for _, region := range e.regions {
		h.cfg.Feed(region).obey()
	}
	for _, c := range e.batches {
		c.inbox.addBatch()
	}
	for _, event := range e.events {
		h.cfg.Report(event)
	}
	if e.reschedule {
		h.cfg.Reschedule()
	}
}

// DirectoryChanged tells all clients that a region's status for an app may have changed. An
// empty app means any app.
func (h *Hub) DirectoryChanged(region fleet.Region, app fleet.App) {
	for _, c := range h.Clients() {
		c.inbox.addChange(directoryChange{region, app})
	}
}

// ClientCount returns how many clients there are. The two watches of a proxy with a home count as one.
func (h *Hub) ClientCount() int {
	return len(slices.DeleteFunc(h.Clients(), func(c *Client) bool { return c.part == canary.AtHome }))
}

// Clients returns the clients, in the order in which they came.
func (h *Hub) Clients() (out []*Client) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(h.clients)) {
		out = append(out, h.clients[id])
	}
	return out
}
