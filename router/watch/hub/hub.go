// Package hub connects the watches of a router: one Feed for each region, and one Client for each
// watcher. Packages regionwatch and clientwatch add the streams and goroutines, and the simulators add
// virtual ones, so all of them run the same code.
//
// A new row takes this path:
//
//	Feed.Update    stores it in the region's watch.Region, whose gate keeps it from foreign clients
//	Client.Step    asks the checking proxies of its home about it
//	Client.Handle  takes the first survival; the region then queues the row for the foreign clients
//	Client.Step    combines it with the app's machines in other regions, and sends it
//
// The package does no I/O, starts no goroutine, and gets its clock and its locks from the caller.
// Each Feed has a lock of its own, so a region delays no other one.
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
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/gate"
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
	Directory Directory
	Now       func() instant.Instant
	Feed      func(fleet.Region) *Feed // returns a region's feed, which it makes with NewFeed the first time
	Switches  func() Switches          // nil means none
	Fell      func(proxy string)       // a proxy has vanished or broken in a trial; may be nil
	NewLock   func() Locker            // nil if one goroutine makes all calls
	NoAsking  bool                     // the directory alone says that an app runs nowhere; only for simulations
}

// Switches are an operator's settings for all gates.
type Switches struct {
	NoCanary   bool     // every row passes at once
	DeniedApps []string // their new rows stay in their regions
}

// Hub has the feeds and the clients of one router. Safe for concurrent use, given Config.NewLock.
type Hub struct {
	cfg Config

	mu       Locker // guards the fields below
	lastID   watch.Subscriber
	clients  map[watch.Subscriber]*Client
	feeds    map[fleet.Region]*Feed
	saved    []gate.Saved     // of regions that have no feed yet
	routers  []string         // see SetOtherRouters; never modified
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
	if cfg.Switches == nil {
		cfg.Switches = func() Switches { return Switches{} }
	}
	if cfg.Fell == nil {
		cfg.Fell = func(string) {}
	}
	return &Hub{cfg: cfg, mu: cfg.NewLock(), clients: map[watch.Subscriber]*Client{}, feeds: map[fleet.Region]*Feed{}}
}

// DirectoryChanged tells all clients that a region's status for an app may have changed. An
// empty app means any app.
func (h *Hub) DirectoryChanged(region fleet.Region, app fleet.App) {
	for _, c := range h.Clients() {
		c.inbox.addChange(directoryChange{region, app})
	}
}

// ClientCount returns how many clients there are. Those that come only for trials do not count.
func (h *Hub) ClientCount() int {
	return len(slices.DeleteFunc(h.Clients(), func(c *Client) bool { return c.onlyTrials }))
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
