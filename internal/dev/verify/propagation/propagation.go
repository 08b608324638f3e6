// Package propagation measures how long a write takes from its commit until
// it is visible: on each node of its region, on every global node, at a
// router's watch, and in a catalog.
//
// A write carries a number in its machine's metadata. An observer that shows a machine
// with that number, or a later one of the same machine, has seen the write. The commit is
// taken as the earlier of two moments that both lie after it: the acknowledgement, and the
// first sight by any observer. At global only the first machine of an app in a region
// changes anything, and not if the app has just left the region and is still listed, so
// only those are measured there.
//
// What is measured is a sample: while many writes wait to be seen, further ones are not
// measured. A write that no observer could see, because its machine was withdrawn or its
// app had left the region again, is dropped. One that was not seen in time counts as unseen,
// and enters the percentiles with the time limit.
package propagation

import (
	"encoding/json"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/load/openloop"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Tier is where a write is seen.
type Tier string

// The tiers.
const (
	Region  Tier = "region"
	Global  Tier = "global"
	Router  Tier = "router"
	Catalog Tier = "catalog"
)

// Tiers lists them, in the order in which a write reaches them.
var Tiers = [...]Tier{Region, Global, Router, Catalog}

// Bounds.
const (
	maxPending = 256              // writes that are measured at one time
	maxWait    = 20 * time.Second // after this a write is unseen
)

// Observer is one place where writes are seen.
type Observer struct {
	Tier   Tier
	Region fleet.Region // of the observers of a region
	Node   fleet.Worker
}

// Write is one publish that is about to be made.
type Write struct {
	Number  uint64 // from 1, rising
	Machine devfleet.Machine
	New     bool // the machine was not there before
	First   bool // the first machine of its app in its region
}

// Metadata returns the metadata of the machine, which carry the write's number.
func (w Write) Metadata() string { return `{"write":` + strconv.FormatUint(w.Number, 10) + `}` }

// Number returns the write's number from the metadata of a machine. It is zero if
// a person or another program wrote the machine.
func Number(metadata string) uint64 {
	var w struct{ Write uint64 }
	if json.Unmarshal([]byte(metadata), &w) != nil {
		return 0
	}
	return w.Write
}

// pending is a write that is measured.
type pending struct {
	Write
	begun, acked time.Time
	seen         map[Observer]time.Time // by the observers that will see it; zero until they do
}

// Tracker joins writes with the times at which they are seen. Safe for concurrent use.
type Tracker struct {
	observers []Observer // constant
	numbers   atomic.Uint64

	mu      sync.Mutex
	paused  bool
	listed  map[listing]bool // what the global nodes show
	pending []*pending
	tiers   map[Tier]*times
}

type listing struct {
	Observer
	at  fleet.Region
	app fleet.App
}

// New makes a tracker for these observers. It measures nothing until Resume.
func New(observers []Observer) *Tracker {
	t := &Tracker{observers: observers, paused: true, listed: map[listing]bool{}, tiers: map[Tier]*times{}}
	t.numbers.Store(uint64(time.Now().UnixMicro())) // above those of a former run
	for _, tier := range Tiers {
		t.tiers[tier] = &times{}
	}
	return t
}

// Number returns the number of a new write.
func (t *Tracker) Number() uint64 { return t.numbers.Add(1) }

// Resume starts to measure. It is called when every watch is complete and the first load is
// over.
func (t *Tracker) Resume() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.paused = false
}

// Begin notes a write that is about to be made. It is called before the write, so that no
// observer sees the write earlier.
func (t *Tracker) Begin(w Write, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.settle(now, false); t.paused || len(t.pending) >= maxPending {
		return
	}
	p := &pending{Write: w, begun: now, seen: map[Observer]time.Time{}}
	for _, o := range t.observers {
		if t.expects(o, w) {
			p.seen[o] = time.Time{}
		}
	}
	t.pending = append(t.pending, p)
}

// expects reports whether o will see w at all.
func (t *Tracker) expects(o Observer, w Write) bool {
	switch o.Tier {
	case Region:
		return o.Region == w.Machine.Region
	case Global:
		return w.First && !t.listed[listing{o, w.Machine.Region, w.Machine.App}]
	case Catalog:
		return w.New // a catalog shows machines, not their metadata
	}
	return true
}

// Acked notes that a write was acknowledged.
func (t *Tracker) Acked(w Write, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.pending {
		if p.Number == w.Number {
			p.acked = now
		}
	}
	t.settle(now, false)
}

// Ended drops the writes of a machine that is being withdrawn. If last, its
// app leaves the region, and no global node need show that it was there.
func (t *Tracker) Ended(m devfleet.Machine, last bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pending = slices.DeleteFunc(t.pending, func(p *pending) bool { return p.Machine.Place == m.Place && p.Machine.ID == m.ID })
	for _, p := range t.pending {
		for o, at := range p.seen {
			if last && o.Tier == Global && at.IsZero() && p.Machine.Region == m.Region && p.Machine.App == m.App {
				delete(p.seen, o)
			}
		}
	}
}

// Seen notes that an observer shows write number (or a later one) of a machine.
func (t *Tracker) Seen(o Observer, at devfleet.Place, id fleet.MachineID, number uint64, now time.Time) {
	t.see(o, now, func(p *pending) bool { return p.Machine.Place == at && p.Machine.ID == id && p.Number <= number })
}

// Listed notes whether a global node lists an app in a region from now on.
func (t *Tracker) Listed(o Observer, region fleet.Region, app fleet.App, is bool, now time.Time) {
	t.mu.Lock()
	t.listed[listing{o, region, app}] = is
	t.mu.Unlock()
	if is {
		t.see(o, now, func(p *pending) bool { return p.Machine.Region == region && p.Machine.App == app })
	}
}

func (t *Tracker) see(o Observer, now time.Time, is func(*pending) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.pending {
		if at, expected := p.seen[o]; expected && at.IsZero() && is(p) {
			p.seen[o] = now
		}
	}
	t.settle(now, false)
}

// Awaited returns the writes that an observer has yet to see.
func (t *Tracker) Awaited(o Observer) []Write {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []Write
	for _, p := range t.pending {
		if at, expected := p.seen[o]; expected && at.IsZero() {
			out = append(out, p.Write)
		}
	}
	return out
}

// settle records the writes that all observers have seen, and those that have waited too
// long; with all, every write. Called with mu held.
func (t *Tracker) settle(now time.Time, all bool) {
	t.pending = slices.DeleteFunc(t.pending, func(p *pending) bool {
		late, complete, commit := now.Sub(p.begun) >= maxWait, !p.acked.IsZero(), p.acked
		for _, at := range p.seen {
			if at.IsZero() {
				complete = false
			} else if at.Before(commit) {
				commit = at
			}
		}
		if !complete && !late && !all {
			return false
		}
		for o, at := range p.seen {
			switch {
			case p.acked.IsZero(): // nobody knows whether it was committed
			case !at.IsZero():
				t.tiers[o.Tier].Add(at.Sub(commit))
			case late:
				t.tiers[o.Tier].Add(maxWait)
				t.tiers[o.Tier].unseen++
			}
		}
		return true
	})
}

// Summary is what was measured of one tier, in milliseconds; the numbers are
// nil if nothing was.
type Summary struct {
	P50    *float64 `json:"p50"`
	P99    *float64 `json:"p99"`
	Max    *float64 `json:"max"`
	Count  int      `json:"count"`
	Unseen int      `json:"unseen"`
}

// Look returns what was measured of the writes that all observers have seen.
func (t *Tracker) Look() map[Tier]Summary {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := map[Tier]Summary{}
	for tier, times := range t.tiers {
		out[tier] = times.summary()
	}
	return out
}

// Report ends the measurement of all writes, and returns what was measured. Writes that
// some observers have not seen yet count for the others.
func (t *Tracker) Report(now time.Time) map[Tier]Summary {
	t.mu.Lock()
	t.settle(now, true)
	t.mu.Unlock()
	return t.Look()
}

// times are those of one tier.
type times struct {
	openloop.Sample
	unseen int
}

func (s *times) summary() Summary {
	out := Summary{Count: s.Count() - s.unseen, Unseen: s.unseen}
	if s.Count() == 0 {
		return out
	}
	millis := func(d time.Duration) *float64 {
		return new(float64(d.Round(time.Microsecond)) / float64(time.Millisecond)) // the clocks are no better
	}
	out.P50, out.P99, out.Max = millis(s.Quantile(0.5)), millis(s.Quantile(0.99)), millis(s.Max())
	return out
}
