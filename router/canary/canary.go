// Package canary decides which proxy gets a change first, and when the others get it. One
// proxy runs ahead; the others get what it has survived. docs/internals/canary.md has the
// rule, and the history that goes wrong without each of its parts.
//
// A change takes this path:
//
//	Core.Note      a region reports it; it is queued for the canary of its app (route)
//	Core.Take      the canary's watch takes it in a batch, and asks for an answer
//	Core.Answer    the canary lives on
//	Core.Orders    the region takes the order to pass it to all
//
// If the canary falls instead, the row is suspect and goes to a second proxy alone. If that one
// falls too, a hold begins.
//
// The Core does no I/O and has no clock: call Advance before each other method.
package canary

import (
	"container/list"
	"math"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// The time within which a proxy answers.
const (
	DefaultPatience = 250 * time.Millisecond
	MaxPatience     = 5 * time.Second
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
	Version uint64            // rises with each change in the region; never 0
	Machine *regionv1.Machine // nil if the machine is gone; shared, must not be modified
	Ended   bool              // it is gone because its owner ended it
}

// NoteKind is the kind of a Note.
type NoteKind uint8

// The kinds of notes.
const (
	Changed   NoteKind = iota + 1 // the row has a new version
	Reverted                      // the row has a new version that equals the survived one
	Watched                       // Watcher has begun to watch the topic
	Unwatched                     // Watcher no longer watches the topic
	Listed                        // every row of the topic that has changed is reported
	Dropped                       // nobody watches the topic, so the region has forgotten its rows
)

// Note is a report of a region. Notes about a topic have only Change.Topic.
type Note struct {
	Kind NoteKind
	Change
	Watcher Watcher
}

// OrderKind is the kind of an Order.
type OrderKind uint8

// The kinds of orders.
const (
	Pass     OrderKind = iota + 1 // the change is survived: send it to all. That ends Suspect and Held
	Show                          // nobody can try the change: send it to Watchers, and to all that do not answer. That ends Held
	TakeBack                      // Watchers has one canary: send it the survived version in place of the change
	Suspect                       // a proxy has fallen with the row
	Held                          // the row is held: nobody should wait for it
)

// Order is an instruction for a region.
type Order struct {
	Kind OrderKind
	Change
	Watchers []Watcher
}

// Event is something that an operator may want to know. Exactly one of Fell, Began and Ended is set.
type Event struct {
	Fell  string // name of a proxy that fell with rows in hand
	Why   string // of Fell
	Rows  int    // of Fell
	Began *Hold
	Ended *Hold
}

// Core is the state of one router's canaries. Not safe for concurrent use.
type Core struct {
	now, next time.Duration // next: when Advance has something to do, at the earliest
	off       bool

	proxies  map[string]*proxy
	watchers map[Watcher]*watcher
	topics   map[Topic]*topic
	holds    []*hold   // the oldest first
	dormant  list.List // of *row, the oldest first

	lastWatcher Watcher
	lastBatch   uint64

	orders  map[fleet.Region][]Order
	ordered []fleet.Region
	toWake  []Watcher
	events  []Event
}

const never = time.Duration(math.MaxInt64)

// New returns a Core without watchers.
func New() *Core {
	return &Core{
		next: never, proxies: map[string]*proxy{}, watchers: map[Watcher]*watcher{},
		topics: map[Topic]*topic{}, orders: map[fleet.Region][]Order{},
	}
}

// Advance sets the time of a monotonic clock, and does what is due.
func (c *Core) Advance(now time.Duration) {
	if c.now = max(c.now, now); c.now < c.next {
		return
	}
	c.next = never
	for _, w := range c.allWatchers() {
		c.tickWatcher(w)
	}
	c.forgetProxies()
	c.forgetDormant()
	c.reviewHolds()
}

// Next returns the time at which Advance should be called, if nothing else happens until then.
func (c *Core) Next() time.Duration { return c.next }

// isDue reports whether a time has come. If not, Advance will run then.
func (c *Core) isDue(t time.Duration) bool {
	if t > c.now {
		c.next = min(c.next, t)
	}
	return t <= c.now
}

// after returns the time d from now, at which Advance will run.
func (c *Core) after(d time.Duration) time.Duration {
	c.next = min(c.next, c.now+d)
	return c.now + d
}

// SetOff switches canaries off or on. While they are off, every change passes at once; so do
// those that wait or are held.
func (c *Core) SetOff(off bool) {
	if c.off == off {
		return
	}
	if c.off = off; !off {
		c.after(0) // for the probes
		return
	}
	for _, r := range c.allRows() {
		c.pass(r, r.Change)
	}
	for len(c.holds) > 0 {
		c.endHold(c.holds[0])
	}
}

// Off reports whether canaries are switched off.
func (c *Core) Off() bool { return c.off }

func (c *Core) order(o Order) {
	if len(c.orders[o.Region]) == 0 {
		c.ordered = append(c.ordered, o.Region)
	}
	c.orders[o.Region] = append(c.orders[o.Region], o)
}

// Orders returns a region's orders since the last call. It must carry them out in this order.
func (c *Core) Orders(region fleet.Region) []Order {
	out := c.orders[region]
	delete(c.orders, region)
	c.ordered = slices.DeleteFunc(c.ordered, func(r fleet.Region) bool { return r == region })
	return out
}

// TakeOrdered returns the regions that must call Orders, and clears them.
func (c *Core) TakeOrdered() []fleet.Region {
	out := c.ordered
	c.ordered = nil
	return out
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
