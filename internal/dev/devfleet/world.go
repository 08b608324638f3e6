// Package devfleet describes a fleet for development and tests. It plans the fleet's nodes, writes
// to them, and compares what the fleet shows with the truth.
//
// A [World] is such a fleet. There are two kinds. Package real has worlds of real sockets,
// certificates and databases. The tests of package sim have worlds in virtual time, which
// take the same course each time they have the same seed.
//
// Both kinds share the code of this package: the [Plan], the [Truth], and the checks ([CheckAll]).
// Package fault breaks and heals a world of either kind.
//
// To start a fleet of real nodes for a test or a bench, use package real alone, as the
// example does.
package devfleet

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// World is a fleet in which every worker has a daemon.
type World interface {
	Nodes
	Daemons
	Program
	Views
	Clock

	Plan() Plan
	Add(link.Rule) // makes the network between nodes worse, in addition to earlier rules
	HealNetwork()  // removes all rules
}

// Nodes can be started and ended.
type Nodes interface {
	Start(ctx context.Context, nodes ...Node) error // starts those that do not run, and does not wait until they are ready
	Stop(ctx context.Context, nodes ...Node) error  // ends nodes in order, as for maintenance
	Kill(ctx context.Context, nodes ...Node) error  // ends nodes at once
	Down() []Node                                   // those that have ended
	Ready(ctx context.Context, n Node) error        // says why a node is not ready, or nil
	WaitReady(ctx context.Context, nodes ...Node) error
}

// Daemons run machines on the workers, and tell the nodes.
type Daemons interface {
	Truth() *Truth

	// Offer changes machines on a worker, which has this number in [Plan.Places]. The
	// truth changes at once. Offer waits while the worker cannot take more changes.
	Offer(ctx context.Context, worker int, changes ...Change) error

	// Idle waits until the daemons have told their nodes of all changes.
	Idle(ctx context.Context) error
}

// Change of a machine: it starts, is deployed again, ends, or has a new health.
type Change struct {
	ID        fleet.MachineID
	App       fleet.App // of a machine that starts or is deployed again
	Gone      bool      // the machine has ended
	Destroyed bool      // with Gone: it will never start again
	Health    Health    // the new result of its checks; unspecified for any other change
}

// Health is the result of a machine's checks.
type Health = regionv1.HealthStatus

// Program gives the program of the region nodes a bug: they fail on rows of [poison.App] that
// other nodes wrote.
type Program interface {
	Break() error
	Repair() error
	Withheld(ctx context.Context, n Node) ([]Withheld, error) // records that a node does not show
	Release(ctx context.Context, n Node, hash string) error
}

// Withheld is a record that a node has received and does not show.
type Withheld struct{ Table, Key, Hash, Reason string }

// Views are what the nodes show to their users.
type Views interface {
	Look(ctx context.Context, n Node) (View, error)                   // at a region node
	Directory(ctx context.Context, n Node) (Directory, error)         // of a global node
	Lookup(ctx context.Context, n Node, app fleet.App) (Found, error) // at a global node or a router

	// Query asks all regions for their machines, through a router. If the answer is
	// incomplete, the error says why. Worlds without queries return ErrNotSimulated.
	Query(ctx context.Context, n Node) ([]Machine, error)
}

// ErrNotSimulated is returned for a question that a simulated node cannot answer.
var ErrNotSimulated = errors.New("not simulated")

// View is what a region node shows.
type View struct {
	Root     string // hash of what it has received
	Rows     uint64
	Withheld uint64    // records that it has received and does not show
	Gaps     uint64    // changesets that it lacks
	Machines []Machine // that have not ended
}

// Listing is an app in a region.
type Listing struct {
	Region fleet.Region
	App    fleet.App
}

// Directory is what a global node knows of the regions.
type Directory struct {
	Classes   map[Listing]appreport.Class    // how many machines, about
	Braked    map[Listing]bool               // withdrawals that the brake holds
	Confirmed map[fleet.Region]time.Duration // age of each region's last confirmation; negative if there was none
	Shards    map[fleet.Region]View          // without machines
}

// Found is the answer to a lookup.
type Found struct {
	Regions  []fleet.Region // that run the app
	Braked   []fleet.Region // of which the brake holds the withdrawal of the app
	Complete bool           // but for Braked, every region was covered
}

// Clock is the time of a world: real or virtual.
type Clock interface {
	Now() time.Time
	Wait(ctx context.Context, d time.Duration) error // returns early with an error if ctx ends

	// Repeat calls do again and again, every so often, until it returns an error or stop
	// is called. Stop waits for the end of the last call.
	Repeat(every time.Duration, do func(context.Context) error) (stop func())
}

// WaitFor waits on c until ok holds, or ctx ends. Ok is called with the lock of c held.
func WaitFor(ctx context.Context, c *sync.Cond, ok func() bool) error {
	defer context.AfterFunc(ctx, func() {
		c.L.Lock()
		defer c.L.Unlock()
		c.Broadcast()
	})()
	c.L.Lock()
	defer c.L.Unlock()
	for !ok() {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		c.Wait()
	}
	return nil
}

// Rate allows something this many times a second, from now on. After a pause it catches up by
// at most a second.
func Rate(now time.Time, perSecond float64) *rate.Limiter {
	burst := max(1, int(perSecond))
	l := rate.NewLimiter(rate.Limit(perSecond), burst)
	l.AllowN(now, burst) // begins without any in store
	return l
}
