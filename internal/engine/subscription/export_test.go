package subscription

import (
	"context"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	bolt "go.etcd.io/bbolt"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// Sweep does at once what sweepLoop does every few seconds.
func Sweep(e *Engine) { e.sweep() }

// StallJournal calls write, and blocks the journal until a watch has found the new rows and
// meanwhile has returned.
func StallJournal(e *Engine, write, meanwhile func()) error {
	return e.currentJournal().update(func(*bolt.Tx) error {
		before := e.bytes.Load()
		for write(); e.bytes.Load() == before; {
			runtime.Gosched()
		}
		meanwhile()
		return nil
	})
}

// Pause returns how long the whole query of a watch must wait.
func Pause(w *Watch) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return max(w.pace.pause(w.e.cfg.Now(), true), 0)
}

// Looks returns how often results were checked.
func Looks(e *Engine) float64 {
	return testutil.ToFloat64(e.metrics.looks.WithLabelValues("query")) + testutil.ToFloat64(e.metrics.looks.WithLabelValues("rows"))
}

// Reruns returns how often a whole query was run.
func Reruns(e *Engine) float64 { return testutil.ToFloat64(e.metrics.looks.WithLabelValues("query")) }

// Whole reads all pages of a snapshot.
func Whole(ctx context.Context, w *Watch) (rows []Row, change uint64, err error) {
	s, err := w.Snapshot(ctx)
	if err != nil {
		return nil, 0, err
	}
	defer s.Close()
	for {
		page, err := s.Next()
		if err != nil || len(page) == 0 {
			return rows, s.Change, err
		}
		rows = append(rows, page...)
	}
}

// Shelved returns the size of the outdated results that readers still need.
func Shelved(e *Engine) int {
	e.oldResults.mu.Lock()
	defer e.oldResults.mu.Unlock()
	return e.oldResults.bytes
}

// Described returns the size of the cached queries in descriptions.
func Described(e *Engine) (n int) {
	e.descriptions.mu.Lock()
	defer e.descriptions.mu.Unlock()
	for sql := range e.descriptions.known {
		n += len(sql)
	}
	return n
}

// Concerned returns the number of watches that a change may affect.
func Concerned(e *Engine, c store.Change) (n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.index.affected(&c, func(*Watch) { n++ })
	return n
}

// Mutant breaks the plans of an engine in a plausible way.
type Mutant int

// The mutants.
const (
	FromOnly     Mutant = iota + 1 // tables in subqueries are not watched
	ChangedRows                    // aggregates and groups are computed from the changed rows only
	FirstTable                     // only the first table of a join is watched
	AnyCondition                   // one side of an OR counts as a condition of all rows
)

// Break makes an engine use a mutant.
func Break(e *Engine, m Mutant) {
	e.mutate = func(p *plan, sh shape) {
		switch m {
		case FromOnly:
			p.rules = slices.DeleteFunc(p.rules, func(r rule) bool {
				return !slices.ContainsFunc(sh.from, func(src source) bool { return src.name == r.table })
			})
		case FirstTable:
			p.rules = p.rules[:1]
		case ChangedRows:
			if len(sh.from) == 1 && (sh.grouped || sh.aggregate) && len(p.tables) == 1 {
				key := map[string][]string{"m": {"id"}, "a": {"name", "zone"}}[p.tables[0]]
				head := p.sql[:strings.Index(p.sql, " FROM ")] + " FROM " + sh.sources + " WHERE "
				p.rows = &rowQuery{heads: []string{head}, keys: [][]string{key}, parameters: len(p.args)}
				p.rules = []rule{{table: p.tables[0]}}
			}
		case AnyCondition:
			if p.rows != nil && len(sh.from) == 1 && contains(sh.where, "OR") {
				sh.where = sqltext.Split(sh.where, "OR")[0]
				rs := resolve(sh.from, map[string]schema.Table{"m": tableOf("m")}, nil)
				p.rules[0].equality = findEquality(sh, rs, 0, p.args)
			}
		}
	}
}

// RunWhole makes an engine run every query as a whole.
func RunWhole(e *Engine) {
	e.mutate = func(p *plan, _ shape) {
		p.rows = nil
		p.rules = wholeRules(p.tables)
	}
}

// Reached returns the sequence number up to which the feed was read.
func Reached(e *Engine) uint64 { return e.queryPosition().Sequence }

// Quiet waits until the engine has published every change that was committed before. marked
// has the sequence number up to which watches were marked as changed; that happens a moment
// after the feed was read.
func Quiet(ctx context.Context, e *Engine, marked *atomic.Uint64) error {
	snap, err := e.cfg.DB.Snapshot(ctx)
	if err != nil {
		return err
	}
	want := snap.Position().Sequence
	if err := snap.Close(); err != nil {
		return err
	}
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for marked.Load() < want || e.running() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (e *Engine) running() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, w := range e.byID {
		w.mu.Lock()
		busy := w.running
		w.mu.Unlock()
		if busy {
			return true
		}
	}
	return false
}

// WatchedBytes returns the size of all watched rows and their origins as the engine counts it.
func WatchedBytes(e *Engine) int64 { return e.bytes.Load() + e.originBytes.Load() }

// Readers returns the number of readers of all watches.
func Readers(e *Engine) (n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, w := range e.byID {
		w.mu.Lock()
		n += w.readers
		w.mu.Unlock()
	}
	return n
}

// AggregateNames are the aggregates that parseShape knows.
func AggregateNames() []string { return append(slices.Clone(aggregateNames), "min", "max") }

// Renewed waits until the journal was replaced the given number of times.
func Renewed(ctx context.Context, e *Engine, times float64) error {
	for tick := time.NewTicker(time.Millisecond); ; {
		if testutil.ToFloat64(e.metrics.renewed) >= times {
			tick.Stop()
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// CheckQuery is a statement that a watch runs to check rows.
type CheckQuery struct {
	SQL        string
	Parameters int
}

// CheckQueries returns the statements of a watch without parameters, for one changed row and for more.
func CheckQueries(w *Watch) (out []CheckQuery) {
	w.mu.Lock()
	defer w.mu.Unlock()
	q := w.plan.rows
	for _, r := range w.plan.rules {
		for _, n := range []int{1, 2, maxDirty} {
			if !r.whole {
				out = append(out, CheckQuery{q.sql(r.relation, n), n * len(q.keys[r.relation])})
			}
			if r.lookup != nil {
				out = append(out, CheckQuery{r.lookup.sql(n), n * len(r.lookup.columns)})
			}
		}
	}
	return out
}

// ShareAQueue reports whether one evaluator checks the rows of both watches.
func ShareAQueue(a, b *Watch) bool { return a.currentQueue() == b.currentQueue() }
