package directory

import (
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// These are the times and limits of a directory.
const (
	ConfirmedFor = 10 * time.Second // a reporter counts as confirmed for this long after the token of its last confirmation was sent
	Drift        = 500              // milliseconds that a timestamp may be ahead of this node's wall clock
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
	hasher *appreport.Hasher

	rows         map[fleet.App]*row
	present      int // number of apps with a class above 0
	counts       appCounts
	record       rankedValue[appreport.Region]
	generation   rankedValue[appreport.Generation]
	overrides    [3]Override // indexed by OverrideKind
	homeOnly     Setting
	maxTimestamp uint64 // highest timestamp seen in the region's current generation
	seq          uint64
	changes      []change // sorted by seq; only the last change of a key is current, the others are stale

	confirmations    []confirmation // sorted by reporter
	confirmed        []fleet.Worker // reporters that were confirmed at the last Tick
	braked           int            // number of apps whose withdrawal the brake holds back
	forgotAt         time.Duration  // when forget last ran
	confirmedVersion uint64         // increases when `confirmed` changes
	everConfirmed    bool           // a reporter has confirmed, in any generation
	wouldHold        int            // withdrawals that an observing brake let through
	letThroughAt     time.Duration  // when an observing brake last let a withdrawal through
}

type rankedValue[T any] struct {
	value T
	rank  string
	seq   uint64 // 0 if there is no value
}

// change is an entry of the change log.
type change struct {
	seq uint64
	row *row // nil for a change of the region's record or generation
}

// Entry is a record of the directory with its current content.
type Entry struct {
	Seq        uint64
	Presence   *appreport.Record // exactly one of Presence, Region and Generation is set
	Region     *appreport.Region
	Generation *appreport.Generation
	Rank       string  // compared as bytes; the higher one wins
	Braked     bool    // with Presence: the brake holds the app's withdrawal back
	Removed    bool    // with Generation: the region was removed from the list
	Drained    int64   // with Generation: the region is drained until then, in Unix milliseconds
	HomeOnly   Setting // with Generation
}

// New returns the directory of a region without any records.
func New(cfg Config) *Core {
	return &Core{
		cfg: cfg, hasher: appreport.NewHasher(cfg.Fleet, cfg.Region),
		rows:   map[fleet.App]*row{},
		counts: appCounts{minAge: cfg.Age.Milliseconds(), arrived: map[int64]int{}, withdrawn: map[fleet.App]int64{}},
	}
}

// Put applies a stored presence record. It ignores records whose rank is not higher
// than the current one.
func (c *Core) Put(r appreport.Record, rank string) {
	have := c.rows[r.App]
	if r.Region != c.cfg.Region || have != nil && rank <= have.rank.String() {
		return
	}
	if have == nil {
		have = &row{app: fleet.App(strings.Clone(string(r.App)))} // the name may be part of a large changeset
		c.rows[have.app] = have
	} else {
		c.counts.remove(*have.record())
		if have.class > 0 {
			c.present--
		}
		if have.isBraked() {
			c.braked--
		}
	}
	have.set(r, rank)
	c.counts.add(*have.record())
	if have.class > 0 {
		c.present++
	}
	if have.isBraked() {
		c.braked++
	}
	c.observeTimestamp(r.Rank)
	have.seq = c.append(have)
}

// PutRegion applies the stored record that the region has reported about itself.
func (c *Core) PutRegion(r appreport.Region, rank string) {
	if r.Name != c.cfg.Region || c.record.seq > 0 && rank <= c.record.rank {
		return
	}
	c.observeTimestamp(r.Rank)
	c.record = rankedValue[appreport.Region]{r, rank, c.append(nil)}
}

// PutGeneration applies the region's row in the list of regions.
func (c *Core) PutGeneration(g appreport.Generation, rank string) {
	if c.generation.seq > 0 && rank <= c.generation.rank {
		return
	}
	if c.generation.seq > 0 && c.generation.value != g {
		c.confirmations = nil
	}
	c.generation = rankedValue[appreport.Generation]{g, rank, c.append(nil)}
	c.maxTimestamp = 0
	c.observeTimestamp(c.record.value.Rank)
	for _, w := range c.rowsByChange() {
		c.observeTimestamp(w.record().Rank)
	}
	c.confirmedVersion++
}

func (c *Core) observeTimestamp(r appreport.Rank) {
	if c.generation.seq > 0 && r.Generation == c.generation.value {
		c.maxTimestamp = max(c.maxTimestamp, r.Timestamp)
	}
}

// append logs a change and returns its sequence, which the caller stores with what has changed.
func (c *Core) append(w *row) uint64 {
	c.seq++
	if len(c.changes) > len(c.rows)*5/4+64 {
		c.changes = slices.DeleteFunc(c.changes, c.stale)
	}
	c.changes = append(c.changes, change{c.seq, w})
	return c.seq
}

func (c *Core) stale(s change) bool {
	if s.row != nil {
		return s.row.seq != s.seq
	}
	return c.record.seq != s.seq && c.generation.seq != s.seq
}

// Generation returns the region's generation, and false if the region is unknown.
func (c *Core) Generation() (appreport.Generation, bool) {
	return c.generation.value, c.generation.seq > 0
}

// Region returns the record that the region has reported about itself, and false if
// there is none.
func (c *Core) Region() (appreport.Region, bool) { return c.record.value, c.record.seq > 0 }

// Class returns the class of an app in this region; 0 if it has no machines here.
func (c *Core) Class(app fleet.App) appreport.Class {
	if r := c.rows[app]; r != nil {
		return r.class
	}
	return 0
}

// Braked reports whether the brake holds the withdrawal of an app back.
func (c *Core) Braked(app fleet.App) bool { return c.rows[app].isBraked() }

// Present returns the number of apps with a class above 0.
func (c *Core) Present() int { return c.present }

// Rows returns the number of presence records, including withdrawn apps.
func (c *Core) Rows() int { return len(c.rows) }

// Seq returns the sequence of the last change.
func (c *Core) Seq() uint64 { return c.seq }

// ChangesSince returns up to `limit` entries that changed after seq, in the order of
// their last change. To continue, pass the Seq of the last entry.
func (c *Core) ChangesSince(seq uint64, limit int) []Entry {
	i := sort.Search(len(c.changes), func(i int) bool { return c.changes[i].seq > seq })
	var out []Entry
	for _, s := range c.changes[i:] {
		if len(out) >= limit {
			break
		}
		if !c.stale(s) && (s.seq == c.generation.seq || !c.Removed()) {
			out = append(out, c.entry(s))
		}
	}
	return out
}

// rowsByChange returns all rows in the order of their last change.
func (c *Core) rowsByChange() []*row {
	var out []*row
	for _, s := range c.changes {
		if s.row != nil && !c.stale(s) {
			out = append(out, s.row)
		}
	}
	return out
}

// forget removes apps that were withdrawn more than appreport.ForgetAfter ago. The store
// keeps their rows, so older reports that arrive late still lose there.
func (c *Core) forget(now instant.Instant) {
	if now.Mono-c.forgotAt < forgetEvery {
		return
	}
	c.forgotAt = now.Mono
	for _, w := range c.rowsByChange() {
		if w.class == 0 && w.since < now.UnixMilli()-appreport.ForgetAfter.Milliseconds() {
			c.counts.remove(*w.record())
			delete(c.rows, w.app)
			w.seq = 0
		}
	}
}

// entry returns the entry of a change that is not stale.
func (c *Core) entry(s change) Entry {
	switch s.seq {
	case c.record.seq:
		v := c.record.value
		return Entry{Seq: s.seq, Region: &v, Rank: c.record.rank}
	case c.generation.seq:
		return c.GenerationEntry()
	}
	return Entry{Seq: s.seq, Presence: s.row.record(), Rank: s.row.rank.String(), Braked: s.row.isBraked()}
}

// GenerationEntry returns the region's entry in the list of regions.
func (c *Core) GenerationEntry() Entry {
	return Entry{
		Seq: c.generation.seq, Generation: new(c.generation.value), Rank: c.listRank(),
		Removed: c.Removed(), Drained: c.overrides[Drain].Until, HomeOnly: c.homeOnly,
	}
}
