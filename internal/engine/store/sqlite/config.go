package sqlite

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
)

// Durability says when a local write is acknowledged. Records of peers are never waited for,
// because the peers have them.
type Durability int

// The durabilities. Both survive the end of the process.
const (
	Fsync Durability = iota // after an fsync: survives a power failure
	OS                      // once the operating system has it: survives the end of the process
)

// Limits bounds the cost of reads. Zero fields take the defaults.
type Limits struct {
	Rows    int           // rows of one answer; zero means 1,000,000
	Bytes   int           // bytes of one answer; zero means 256 MiB
	Time    time.Duration // duration of one query; zero means 5s
	Exec    time.Duration // duration of one Exec, for which all other writes wait; a large one may take ten times as long; zero means 1s
	Readers int           // concurrent queries; zero means 4
	Pin     time.Duration // how long a snapshot may last; zero means one minute
	Memory  int64         // bytes that SQLite may allocate for one query; twice as many for a statement under the write lock; zero means 64 MiB
	Temp    int64         // bytes of temporary files of one query; zero means 64 MiB
	WAL     int64         // size of the write-ahead log in bytes from which on peers' records wait; zero means 1 GiB; a small disk lowers it
}

// Config says which file to open, and for which node.
type Config struct {
	Path        string                // database file; its directory must exist
	Fleet       string                // name of the fleet
	Cluster     string                // "global" or "region/<name>"; "global" for shards too
	Shard       string                // region whose records a global node keeps in this database; empty for a region's own cluster
	Node        record.Node           // this node
	Tables      []schema.Table        // replicated tables, with ids; those of kind zero are local tables; tables of earlier configurations stay in the file
	Definitions bool                  // users can define further replicated tables
	Stagger     time.Duration         // period over which the nodes spread schema changes that block writes; zero means 30s
	Views       []string              // CREATE VIEW statements, run at every open
	Review      dbfile.Reviewer       // may refuse users' statements; nil for none
	Peers       bool                  // writes wait for Begin, because peers may have later rows of this node
	Durability  Durability            // zero means Fsync
	Budget      Budget                // for writes of this node; zero means no limit
	Now         func() time.Time      // nil means time.Now
	Rand        func() uint64         // random bits of incarnations; nil means random
	Limits      Limits                // for reads
	Logger      *slog.Logger          // nil discards
	Metrics     prometheus.Registerer // nil leaves metrics unregistered
	SetAside    bool                  // rename a damaged file and start with an empty one; else Open returns an error
	Progress    func()                // called before each statement of the writing connection, and regularly while there is none, for a watchdog; nil for none
	FeedKeep    int                   // entries of the log to keep at most; zero means 100,000
	Program     string                // version of the program; a new version tries again to merge records that ended the process

	// Cache limits each cache, in bytes: the pages that one connection keeps, and the newest entries
	// of the feed. It is for a process with many stores. Zero means the sizes for a process with one.
	Cache int

	// MaxWithheld limits the withheld records of one node, in bytes; zero means 64 MiB.
	MaxWithheld int64

	// Trip is called with every row of a peer before it is written. It may panic or end the
	// process, to test how the store handles that. Nil in production.
	Trip func(table string, row store.Row)
}

func (c Config) validate() error {
	var errs []error
	need := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	need(c.Path != "", "database path is empty")
	need(c.Fleet != "", "fleet name is empty")
	need(c.Cluster != "", "cluster name is empty")
	need(c.Node != "", "node name is empty")
	need(len(c.Node) <= layout.MaxNode, "node %q of %d bytes is over the limit of %d", c.Node, len(c.Node), layout.MaxNode)
	need(c.FeedKeep >= 0, "the number of change log entries to keep is negative (%d)", c.FeedKeep)
	seen := map[string]bool{}
	for _, t := range c.Tables {
		need(!seen[t.Name], "table %s is listed twice", t.Name)
		seen[t.Name] = true
		for _, r := range t.Check() {
			errs = append(errs, r)
		}
	}
	return errors.Join(errs...)
}

func (c Config) withDefaults() Config {
	if abs, err := filepath.Abs(c.Path); err == nil {
		c.Path = abs
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Rand == nil {
		c.Rand = rand.Uint64
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Progress == nil {
		c.Progress = func() {}
	}
	c.Stagger = cmp.Or(c.Stagger, 30*time.Second)
	c.FeedKeep = cmp.Or(c.FeedKeep, max(100_000/timescale.Factor(), trimEvery))
	c.Limits.Exec = cmp.Or(c.Limits.Exec, time.Second)
	c.Limits.Rows = cmp.Or(c.Limits.Rows, 1_000_000)
	c.Limits.Bytes = cmp.Or(c.Limits.Bytes, 256<<20)
	c.Limits.Time = cmp.Or(c.Limits.Time, 5*time.Second)
	c.Limits.Readers = cmp.Or(c.Limits.Readers, 4)
	c.Limits.Memory = cmp.Or(c.Limits.Memory, 64<<20)
	c.Limits.Temp = cmp.Or(c.Limits.Temp, 64<<20)
	c.Limits.WAL = cmp.Or(c.Limits.WAL, 1<<30)
	c.Limits.Pin = cmp.Or(c.Limits.Pin, time.Minute)
	return c
}
