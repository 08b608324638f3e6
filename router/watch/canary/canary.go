package canary

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// Watcher identifies one connection to the router.
type Watcher uint64

// Topic is an app in one region.
type Topic struct {
	Region fleet.Region
	App    fleet.App
}

// Row identifies the claim of one worker for one machine.
type Row struct {
	Topic
	Worker fleet.Worker
	ID     fleet.MachineID
}

// Change is one version of a row.
type Change struct {
	Row
	Version uint64         // rises with each change in the region; never 0
	Machine packed.Machine // None if the machine is gone
	AsOf    claim.Position // of its worker
	Ended   bool           // it is gone because its owner ended it

	Serves    bool // the machine takes traffic, so it may replace another
	Reverts   bool // it equals a version that has passed, so it needs no trial
	Withdraws bool // compared with the passed version, it only takes traffic away from the machine
	Stops     bool // it Withdraws a machine that is only stopping, and so may still answer
	Evicts    bool // another app may have the machine's address, so it passes at once
	TakesOver bool // it begins to serve in place of another worker's copy, which may stop at once
	AddsRoute bool // it has a route that the passed version lacks
	HomeOnly  bool // only proxies at home load it, or the passed version

	passedAtHome bool // its region has the order PassAtHome
}

// Note is a report of a region. Notes about a topic have only Change.Topic.
type Note struct {
	Kind NoteKind
	Change
	Watcher Watcher
}

// NoteKind is the kind of a Note.
type NoteKind uint8

// The kinds of notes.
const (
	Changed   NoteKind = iota + 1 // the row has a new version
	Reverted                      // the row is again what all proxies have
	Watched                       // Watcher has begun to watch the topic
	Unwatched                     // Watcher has stopped watching the topic
	Dropped                       // nobody watches the topic, so the region has forgotten its rows
	Emptied                       // the topic is known to have no machine
	Filled                        // it has a machine again
)

// Order is an instruction for a region. Orders about a topic have only Change.Topic.
type Order struct {
	Kind OrderKind
	Change
	Watcher Watcher       // of TakeBack
	Since   time.Duration // of Wait: the time of the oldest change that waits

	Withdrawals, Replacements []Change // of Withdraw
}

// OrderKind is the kind of an Order.
type OrderKind uint8

// The kinds of orders.
const (
	Pass       OrderKind = iota + 1 // send the change to all
	TakeBack                        // send Watcher the version that all others have
	Deny                            // nobody gets the row until it changes
	Wait                            // the topic waits
	Resume                          // the topic's wait is over
	PassAtHome                      // send the change to all whose home is its region
	Withdraw                        // pass Withdrawals; if no passed machine would serve then, pass Replacements first
)

// Event is something for the log. Exactly one of Missed, Began and Ended is set.
type Event struct {
	Missed string // name of a proxy that had changes, and was late, failed its check or left
	Why    string // of Missed
	Began  *Hold  // a wait has become an alarm
	Ended  *Hold  // such a wait is over
}

// Core is the state of one router's canaries. Not safe for concurrent use.
type Core struct {
	now        time.Duration
	reviewAt   time.Duration // when time alone may change a topic
	restUntil  time.Duration // no review begins earlier
	resumedAt  time.Duration // end of the last time in which the router did not run
	doubtUntil time.Duration // see Starved
	verdictsAt time.Duration // when the next verdicts are due
	issuedAt   time.Duration // when the last ones were issued

	off          bool
	hasHomes     bool // some watcher has had a home; this only saves work
	homeWatchers int  // those with the part AtHome; this only saves work
	regions      map[fleet.Region]Region

	watchers map[Watcher]*watcher
	left     map[string]*watcher // canaries whose connection ended within giveUpAfter, by name
	topics   map[Topic]*topic
	active   []*topic      // those that are not quiet, in the order in which they got them
	lastID   uint64        // of watchers and batches
	pingedAt time.Duration // when the last round of pings began
	provenAt time.Duration // the latest provenAt of any watcher

	toPing     []*watcher // the rest of that round; some may have left
	nextPingAt time.Duration

	orders map[fleet.Region][]Order
	toWake []Watcher
	events []Event
}

// New returns a Core without watchers.
func New() *Core {
	return &Core{
		reviewAt: never, verdictsAt: never,
		watchers: map[Watcher]*watcher{}, left: map[string]*watcher{}, topics: map[Topic]*topic{},
		orders: map[fleet.Region][]Order{},
	}
}

func (c *Core) reviewAll() {
	c.reviewAt = never
	c.forgetLeft()
	c.review(c.active)
	c.deactivate(nil)
	c.pingIfDue()
	// A review looks at each watcher of each topic. Under a large backlog it must not run all the time.
	steps := len(c.active) * (len(c.watchers) + len(c.left))
	c.restUntil = c.now + min(time.Duration(steps)*100*time.Nanosecond, time.Second)
}

// SetOff switches canaries off or on. While they are off, every change passes at once; so do
// those that wait or are denied.
func (c *Core) SetOff(off bool) {
	if c.off != off {
		c.off = off
		c.reviewAll()
	}
}

// Off reports whether canaries are switched off.
func (c *Core) Off() bool { return c.off }

func (c *Core) order(o Order) { c.orders[o.Region] = append(c.orders[o.Region], o) }

// Ordered returns the regions that have orders, sorted.
func (c *Core) Ordered() []fleet.Region {
	if len(c.orders) == 0 {
		return nil // without the allocations of an iterator
	}
	return slices.Sorted(maps.Keys(c.orders))
}

// Orders returns a region's orders since the last call. It must carry them out in this order.
func (c *Core) Orders(region fleet.Region) []Order {
	out := c.orders[region]
	delete(c.orders, region)
	return out
}

// NoteAndOrder calls Note and then Orders. It may overwrite buffer, which is an earlier result or nil.
func (c *Core) NoteAndOrder(region fleet.Region, notes []Note, buffer []Order) []Order {
	c.orders[region] = append(buffer[:0], c.orders[region]...)
	c.Note(notes...)
	return c.Orders(region)
}

// TakeToWake returns the watchers that must call Take, and clears them.
func (c *Core) TakeToWake() []Watcher {
	out := c.toWake
	c.toWake = nil
	return out
}

// TakeEvents returns the events since the last call.
func (c *Core) TakeEvents() []Event {
	out := c.events
	c.events = nil
	return out
}
