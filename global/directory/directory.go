// Package directory has the state of one region at a global node and judges its
// reports: which report wins, which is refused, which withdrawals the brake holds back,
// and which reporters are confirmed.
//
// Each region has its own Core, so that no region can change the answers about another.
// Judging a report returns a Verdict and changes nothing. The caller stores the
// accepted records, and passes them to Put afterwards. A record is replaced by one with
// a higher rank. Withdrawn apps are removed after 30 days.
//
// Readers call ChangesSince with the sequence that they have reached. They get each
// changed entry once with its current content, however often it changed, so a slow
// reader needs no queue. A Core does no I/O and reads no clock.
package directory

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/fleet/presence"
)

// These are the times and limits of a directory.
const (
	ConfirmedFor = 10 * time.Second // a reporter counts as confirmed for this long after the token of its last confirmation was sent
	Drift        = 500              // milliseconds that a stamp may be ahead of this node's wall clock
	maxReporters = 16               // number of reporters whose confirmations are kept
	forgetEvery  = time.Hour
)

// Config configures a Core.
type Config struct {
	Fleet   string
	Region  fleet.Region
	Observe bool          // the brake lets every withdrawal through and only counts what it would hold
	Age     time.Duration // the brake counts only apps that were in the region for at least this long; zero counts all
}

// Core is the directory of one region. Not safe for concurrent use.
type Core struct {
	cfg    Config
	hasher *presence.Hasher

	rows       map[fleet.App]*row
	present    int // number of apps with a class above 0
	counts     appCounts
	record     rankedValue[presence.Region]
	generation rankedValue[presence.Generation]
	overrides  [3]Override // indexed by OverrideKind
	maxStamp   uint64      // highest stamp seen in the region's current generation
	seq        uint64
	changes    []change // sorted by seq; only the last change of a key is current, the others are stale

	confirmations    []confirmation // sorted by reporter
	confirmed        []fleet.Worker // reporters that were confirmed at the last Tick
	braked           int            // number of apps whose withdrawal the brake holds back
	forgotAt         time.Duration  // when forget last ran
	confirmedVersion uint64         // increases when `confirmed` changes
	wouldHold        int            // withdrawals that an observing brake let through
	letThroughAt     time.Duration  // when an observing brake last let a withdrawal through
}

type row struct {
	presence.Record
	rank string
	seq  uint64
}

type rankedValue[T any] struct {
	value T
	rank  string
	seq   uint64 // 0 if there is no value
}

// change is an entry of the change log.
type change struct {
	seq  uint64
	kind kind
	app  fleet.App
}

type kind uint8

const (
	ofPresence kind = iota
	ofRecord
	ofGeneration
)

// Entry is a record of the directory with its current content.
type Entry struct {
	Seq        uint64
	Presence   *presence.Record // exactly one of Presence, Region and Generation is set
	Region     *presence.Region
	Generation *presence.Generation
	Rank       string // compared as bytes; the higher one wins
	Braked     bool   // with Presence: the brake holds the app's withdrawal back
	Removed    bool   // with Generation: the region was removed from the list
	Drained    int64  // with Generation: the region is drained until then, in Unix milliseconds
}

// New returns the directory of a region without any records.
func New(cfg Config) *Core {
	return &Core{
		cfg: cfg, hasher: presence.NewHasher(cfg.Fleet, cfg.Region),
		rows:   map[fleet.App]*row{},
		counts: appCounts{minAge: cfg.Age.Milliseconds(), arrived: map[int64]int{}, withdrawn: map[fleet.App]int64{}},
	}
}

// Put applies a stored presence record. It ignores records whose rank is not higher
// than the current one.
func (c *Core) Put(r presence.Record, rank string) {
	have := c.rows[r.App]
	if r.Region != c.cfg.Region || have != nil && rank <= have.rank {
		return
	}
	if have == nil {
		have = &row{}
		c.rows[r.App] = have
	} else {
		c.counts.remove(have.Record)
		if have.Class > 0 {
			c.present--
		}
		if have.BrakedSince > 0 {
			c.braked--
		}
	}
	have.Record, have.rank = r, rank
	c.counts.add(r)
	if r.Class > 0 {
		c.present++
	}
	if r.BrakedSince > 0 {
		c.braked++
	}
	c.observeStamp(r.Rank)
	have.seq = c.append(ofPresence, r.App)
}

// PutRegion applies the stored record that the region has reported about itself.
func (c *Core) PutRegion(r presence.Region, rank string) {
	if r.Name != c.cfg.Region || c.record.seq > 0 && rank <= c.record.rank {
		return
	}
	c.observeStamp(r.Rank)
	c.record = rankedValue[presence.Region]{r, rank, c.append(ofRecord, "")}
}

// PutGeneration applies the region's row in the list of regions.
func (c *Core) PutGeneration(g presence.Generation, rank string) {
	if c.generation.seq > 0 && rank <= c.generation.rank {
		return
	}
	if c.generation.seq > 0 && c.generation.value != g {
		c.confirmations = nil
	}
	c.generation = rankedValue[presence.Generation]{g, rank, c.append(ofGeneration, "")}
	c.maxStamp = 0
	c.observeStamp(c.record.value.Rank)
	for _, s := range c.changes {
		if s.kind == ofPresence && !c.stale(s) {
			c.observeStamp(c.rows[s.app].Rank)
		}
	}
	c.bumpConfirmedVersion()
}

func (c *Core) observeStamp(r presence.Rank) {
	if c.generation.seq > 0 && r.Generation == c.generation.value {
		c.maxStamp = max(c.maxStamp, r.Stamp)
	}
}

func (c *Core) append(k kind, app fleet.App) uint64 {
	c.seq++
	if len(c.changes) > 2*len(c.rows)+64 {
		c.changes = slices.DeleteFunc(c.changes, c.stale)
	}
	c.changes = append(c.changes, change{c.seq, k, app})
	return c.seq
}

func (c *Core) stale(s change) bool {
	switch s.kind {
	case ofRecord:
		return c.record.seq != s.seq
	case ofGeneration:
		return c.generation.seq != s.seq
	}
	r := c.rows[s.app]
	return r == nil || r.seq != s.seq
}

// Generation returns the region's generation, and false if the region is unknown.
func (c *Core) Generation() (presence.Generation, bool) {
	return c.generation.value, c.generation.seq > 0
}

// Region returns the record that the region has reported about itself, and false if
// there is none.
func (c *Core) Region() (presence.Region, bool) { return c.record.value, c.record.seq > 0 }

// Class returns the class of an app in this region; 0 if it has no machines here.
func (c *Core) Class(app fleet.App) presence.Class {
	if r := c.rows[app]; r != nil {
		return r.Class
	}
	return 0
}

// Braked reports whether the brake holds the withdrawal of an app back.
func (c *Core) Braked(app fleet.App) bool { return c.rows[app] != nil && c.rows[app].BrakedSince > 0 }

// Present returns the number of apps with a class above 0.
func (c *Core) Present() int { return c.present }

// Rows returns the number of presence records, including withdrawn apps.
func (c *Core) Rows() int { return len(c.rows) }

// Seq returns the sequence of the last change.
func (c *Core) Seq() uint64 { return c.seq }

// ChangesSince returns up to `limit` entries that changed after seq, in the order of
// their last change. To continue, pass the Seq of the last entry.
func (c *Core) ChangesSince(seq uint64, limit int) []Entry {
	i, _ := slices.BinarySearchFunc(c.changes, seq, func(s change, seq uint64) int {
		if s.seq <= seq {
			return -1
		}
		return 1
	})
	var out []Entry
	for _, s := range c.changes[i:] {
		if len(out) >= limit {
			break
		}
		if !c.stale(s) && (s.kind == ofGeneration || !c.Removed()) {
			out = append(out, c.entry(s))
		}
	}
	return out
}

// apps returns the apps of all records in the order of their last change.
func (c *Core) apps() []fleet.App {
	var out []fleet.App
	for _, s := range c.changes {
		if s.kind == ofPresence && !c.stale(s) {
			out = append(out, s.app)
		}
	}
	return out
}

// forget removes apps that were withdrawn more than presence.ForgetAfter ago. The store
// keeps their rows, so older reports that arrive late still lose there.
func (c *Core) forget(now instant.Instant) {
	if now.Mono-c.forgotAt < forgetEvery {
		return
	}
	c.forgotAt = now.Mono
	for _, app := range c.apps() {
		if r := c.rows[app]; r.Class == 0 && r.WithdrawnSince < now.UnixMilli()-presence.ForgetAfter.Milliseconds() {
			c.counts.remove(r.Record)
			delete(c.rows, app)
		}
	}
}

func (c *Core) entry(s change) Entry {
	switch s.kind {
	case ofRecord:
		v := c.record.value
		return Entry{Seq: s.seq, Region: &v, Rank: c.record.rank}
	case ofGeneration:
		v := c.generation.value
		return Entry{Seq: s.seq, Generation: &v, Rank: c.listRank(), Removed: c.Removed(), Drained: c.overrides[Drain].Until}
	}
	r := c.rows[s.app]
	v := r.Record
	return Entry{Seq: s.seq, Presence: &v, Rank: r.rank, Braked: r.BrakedSince > 0}
}
