// Package subscription follows the results of SELECT statements. A watch returns the rows of a
// query and then every change of them. Changes have consecutive ids, which continue
// after a restart.
//
// SQLite reports which tables a query reads, including those in subqueries and views. If
// a query only joins, filters and projects rows, the engine checks a change by running the
// query for the affected keys only. Its sources may be tables, functions such as json_each,
// and the views in Config.Views. The plan has a rule for each way in which a change reaches
// the result. If the query compares a column with constants, changes of rows with other
// values are skipped.
//
// Any other query is run as a whole and its result compared with the last one. It uses at
// most a tenth of one processor for that, and so does a join whose checks are slow: see pace.
//
// A row is identified by the keys of the tables in FROM, or by the values of GROUP BY. If
// the query has DISTINCT, a set operation, or a view, function or subquery in FROM, the
// whole row is its identity.
//
// All readers of the same query with the same parameters share one watch. A change is
// written to the journal, a file of its own, before a reader gets it. A watch without
// readers rests after a while: it uses no processor time. When a reader comes back, it
// gets what happened meanwhile as changes, unless the watch has been dropped.
//
// Queries that cannot be followed correctly are refused with the reason: those that read
// local tables, and those whose result depends on the time or on randomness.
package subscription

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
	"uuid"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// Errors that callers distinguish.
var (
	ErrUnknown  = errors.New("no such watch")
	ErrFuture   = errors.New("the watch has no such change yet")
	ErrBehind   = errors.New("the change is no longer kept")
	ErrStopping = errors.New("the node is stopping")
	ErrSchema   = errors.New("the schema changed, so the watch must be started again")
	ErrTooLarge = errors.New("the query result is over the limit for a watch")
	ErrFault    = errors.New("the query fails on the current rows; correct the query or the rows, then start the watch again")
	ErrLost     = errors.New("the watch journal is damaged, so the watch must be started again")
	ErrTooMany  = errors.New("watch limit reached")
)

// Limits of one watch.
const (
	maxDirty      = 200                   // changed keys that are always checked one by one: see maxKeys
	slowQuery     = 50 * time.Millisecond // queries that take longer share a queue, so that they delay no others
	maxRead       = 1000                  // changes that one call of Next returns
	maxRecent     = 1024                  // changes kept in memory
	maxRecentSize = 256 << 10             // bytes of these changes
	linger        = 30 * time.Second      // how long a watch without readers is followed before it rests
	retain        = time.Hour             // how long a watch without readers is kept
)

// maxKeys returns how many changed keys are checked one by one, for a result with so many rows. With
// more, the whole query is run.
func maxKeys(rows int) int { return min(max(maxDirty, rows/10), 10*maxDirty) }

// Config configures an Engine. Zero limits mean their defaults.
type Config struct {
	DB       *sqlite.DB            // the database; required
	Views    []schema.View         // the views of DB whose rows can be checked one by one; may be nil
	Path     string                // path of the journal; required
	Keep     int                   // changes that are kept per watch; zero means 10,000
	MaxRows  int                   // rows of one watch; zero means 100,000
	MaxBytes int                   // memory for the rows of all watches; origins get half as much again, and slow readers of old results a quarter; zero means 512 MiB
	Watches  int                   // number of watches, including resting ones; zero means 20,000
	Now      func() time.Time      // nil means time.Now
	Progress func()                // called by the feed's loop to tell the watchdog that it works; may be nil
	Logger   *slog.Logger          // nil discards
	Metrics  prometheus.Registerer // nil leaves metrics unregistered
}

func (c Config) withDefaults() Config {
	c.Keep = cmp.Or(c.Keep, 10_000)
	c.MaxRows = cmp.Or(c.MaxRows, 100_000)
	c.MaxBytes = cmp.Or(c.MaxBytes, 512<<20)
	c.Watches = cmp.Or(c.Watches, 20_000)
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Progress == nil {
		c.Progress = func() {}
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// Engine runs the watches. Safe for concurrent use.
type Engine struct {
	cfg        Config
	journal    atomic.Pointer[journal]
	oldResults *oldResults
	metrics    *metrics
	rowQueue   *queue // watches with changed keys to check
	joinQueue  *queue // the same, for joins and views: one change may reach all of them, and that delays no watch of a table
	queryQueue *queue // watches whose query must be run
	slowQueue  *queue // the same, for queries that take long, and for throttled joins
	ready      chan struct{}
	stopped    chan struct{}
	bytes      atomic.Int64 // size of all watched rows in memory
	once       sync.Once    // guards closing the journal

	descriptions descriptions
	originBytes  atomic.Int64 // size of the origins of all watches

	mu       sync.Mutex
	position store.Position
	schema   int64 // schema version that all plans were checked against
	byID     map[uuid.UUID]*Watch
	byText   map[string]*Watch
	index    index
	updates  map[string]map[*Updates]struct{} // readers of Updates, by table

	mutate func(*plan, shape) // changes plans in tests; nil otherwise
}

// New opens the journal and restores its watches. Call Run afterwards.
func New(cfg Config) (*Engine, error) {
	cfg = cfg.withDefaults()
	e := &Engine{
		cfg: cfg, metrics: newMetrics(cfg.Metrics), rowQueue: newQueue(), joinQueue: newQueue(), queryQueue: newQueue(), slowQueue: newQueue(),
		oldResults: &oldResults{limit: cfg.MaxBytes / 4}, ready: make(chan struct{}), stopped: make(chan struct{}),
		byID: map[uuid.UUID]*Watch{}, byText: map[string]*Watch{}, index: newIndex(), updates: map[string]map[*Updates]struct{}{},
	}
	e.descriptions.db = cfg.DB
	j, known, anew, err := openJournal(cfg.Path, uint64(cfg.Keep), e.knowsPosition)
	if err != nil {
		return nil, err
	}
	if anew != "" {
		cfg.Logger.Warn("saved watches were discarded; their clients must start them again", "reason", anew)
	}
	e.journal.Store(j)
	for _, k := range known {
		e.restoreWatch(k)
	}
	cfg.DB.TellOld(false) // until there is a watch
	return e, nil
}

// currentJournal returns the current journal.
func (e *Engine) currentJournal() *journal { return e.journal.Load() }

func (e *Engine) knowsPosition(p store.Position) bool {
	f, err := e.cfg.DB.Feed(p)
	if err != nil {
		return false
	}
	return f.Close() == nil
}

// restoreWatch adds a watch from the journal, in the state resting.
func (e *Engine) restoreWatch(k savedWatch) {
	w := &Watch{
		e: e, id: k.id, hash: hashOf(k.sql, k.args), sql: k.sql, args: k.args,
		resting: true, used: e.cfg.Now(), content: content{progress: k.progress}, updated: make(chan struct{}),
	}
	e.byID[k.id], e.byText[watchKey(k.sql, k.args)] = w, w
}

func readArgs(b []byte) (out []record.Value, err error) {
	for len(b) > 0 {
		var v record.Value
		if v, b, err = record.ReadValue(b); err != nil {
			return nil, err
		}
		out = append(out, v)
	}
	return out, nil
}

// Run follows the database until ctx ends. Then all readers get ErrStopping.
func (e *Engine) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return e.follow(ctx) })
	group.Go(func() error { return e.rowQueue.serve(ctx) })
	group.Go(func() error { return e.joinQueue.serve(ctx) })
	group.Go(func() error { return e.queryQueue.serve(ctx) })
	group.Go(func() error { return e.slowQueue.serve(ctx) })
	group.Go(func() error { return e.sweepLoop(ctx) })
	group.Go(func() error { return e.recoverJournal(ctx) })
	err := group.Wait()
	close(e.stopped)
	return errors.Join(err, e.Close())
}

// Close closes an Engine whose Run was never called. Otherwise it does nothing.
func (e *Engine) Close() (err error) {
	e.once.Do(func() { err = e.currentJournal().close() })
	return err
}

// follow reads the change feed. If it falls behind, every query is run again.
func (e *Engine) follow(ctx context.Context) error {
	for ctx.Err() == nil {
		snap, err := e.cfg.DB.Snapshot(ctx)
		if err != nil {
			return ended(ctx, err)
		}
		from := snap.Position()
		if err := snap.Close(); err != nil {
			return fmt.Errorf("watches: %w", err)
		}
		feed, err := e.cfg.DB.Feed(from)
		if err != nil {
			return ended(ctx, err)
		}
		e.continueFrom(from)
		err = store.Follow(ctx, feed, idleInterval, func(entries []store.Entry) {
			e.markAffected(entries)
			e.cfg.Progress()
		})
		_ = feed.Close()
		if !errors.Is(err, store.ErrResync) {
			return ended(ctx, err)
		}
		e.cfg.Logger.Warn("watches fell behind the change feed; running all watched queries again")
	}
	return nil
}

func ended(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil || errors.Is(err, store.ErrClosed) {
		return nil
	}
	return fmt.Errorf("watches: %w", err)
}

// continueFrom continues at a position of the feed. It marks every watch as changed, since
// changes before the position may have been missed.
func (e *Engine) continueFrom(from store.Position) {
	e.mu.Lock()
	e.position = from
	all := e.index.all()
	for _, of := range e.updates {
		for u := range of {
			u.end(fmt.Errorf("%w: the node could not keep up with its change feed", ErrBehind))
		}
	}
	e.mu.Unlock()
	for _, w := range all {
		w.markChanged(nil)
	}
	select {
	case <-e.ready:
	default:
		close(e.ready)
	}
}

// idleInterval is how often an engine without changes reports progress, and looks for a new schema.
const idleInterval = time.Second

// queryPosition returns a position in the feed. Every query that starts from now on
// includes all changes up to it.
func (e *Engine) queryPosition() store.Position {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.position
}

// markAffected marks each watch that the changes may affect.
func (e *Engine) markAffected(entries []store.Entry) {
	type touch struct {
		w      *Watch
		change *store.Change
	}
	var touched []touch
	blind := map[string]int{} // changes without their old row, by table; each affects all its watches
	e.replanAll()             // the changed rows may have other columns than the plans expect
	e.mu.Lock()
	for _, entry := range entries {
		for i := range entry.Changes {
			c := &entry.Changes[i]
			if unchanged(c) {
				continue // only its timestamp changed
			}
			if !c.OldKnown {
				blind[c.Table]++
			}
			switch n := blind[c.Table]; {
			case n <= maxDirty:
				e.index.affected(c, func(w *Watch) { touched = append(touched, touch{w, c}) })
			case n == maxDirty+1 && !c.OldKnown: // the whole queries are run, so further keys do not matter
				e.index.affected(c, func(w *Watch) { touched = append(touched, touch{w: w}) })
			}
			for u := range e.updates[c.Table] {
				u.add(*c)
			}
		}
		e.position = entry.Position
	}
	e.mu.Unlock()
	for _, t := range touched {
		t.w.markChanged(t.change)
	}
}

// reserveBytes counts grown more bytes of rows. It returns an error if that exceeds the
// limit for all watches.
func (e *Engine) reserveBytes(grown int) error {
	if total := e.bytes.Add(int64(grown)); total > int64(e.cfg.MaxBytes) && grown > 0 {
		e.bytes.Add(int64(-grown))
		return fmt.Errorf("%w: all watches together are limited to %d bytes; watch a narrower query", ErrTooLarge, e.cfg.MaxBytes)
	}
	return nil
}
