package sqlite

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/merge"
)

// maxWithheld limits the withheld records of one node, in bytes. Beyond it, no more changesets of
// the node are applied.
const maxWithheld = 64 << 20

// Push implements [store.Store].
func (db *DB) Push(ctx context.Context, cs []record.Changeset) ([]store.Outcome, error) {
	out := db.merger.refuseMalformed(cs)
	if err := db.file.Log.WaitRemote(ctx); err != nil {
		return nil, err
	}
	start := time.Now()
	err := db.merger.run(func(w *work) error { return w.push(cs, out) })
	db.metrics.slices.Observe(time.Since(start).Seconds())
	for _, o := range out {
		db.metrics.delivered(o.Status).Inc()
	}
	if err != nil {
		return nil, fmt.Errorf("apply changesets from peers: %w", err)
	}
	return out, nil
}

// merger is the state of the merge that lasts from one write to the next.
type merger struct {
	db          *DB
	maxWithheld int64       // see the constant; tests set a lower one
	blind       atomic.Bool // see [DB.TellOld]

	// Of the holder of the write lock.
	hasher   *record.Hasher
	intents  *intents
	suspects suspects
	scratch  scratch
}

// run calls fn, which merges records of peers, in a transaction. If a record makes that fail, it
// calls fn again and merges each record by itself.
func (m *merger) run(fn func(*work) error) error {
	attempt := func(careful bool) error {
		return m.db.writer.write(mode{}, func(w *work) error {
			w.careful = careful
			return catchPanic(func() error { return fn(w) })
		})
	}
	err := attempt(false)
	if err == nil || isStoreError(err) {
		return err
	}
	m.db.metrics.isolated.Inc()
	m.db.cfg.Logger.Warn("cannot apply a batch of records from peers; retrying them one by one", "err", err)
	return attempt(true)
}

// refuseMalformed returns an outcome for each changeset. It is zero for those that may be applied.
func (m *merger) refuseMalformed(cs []record.Changeset) []store.Outcome {
	out := make([]store.Outcome, len(cs))
	for i, c := range cs {
		if err := cmp.Or(m.checkOwn(c.Incarnation), c.Check()); err != nil {
			out[i] = store.Outcome{Status: store.Refused, Err: err}
		}
	}
	return out
}

// checkOwn refuses an incarnation of this node with the highest boot, since the node could not get
// a higher one.
func (m *merger) checkOwn(w record.Incarnation) error {
	if w.Node == m.db.cfg.Node && w.Boot >= record.MaxBoot {
		return fmt.Errorf("an earlier run of this node (%v) has the highest possible boot number (start counter), so no later run could get a higher one", w)
	}
	return nil
}

// push applies changesets. It merges them in batches of about maxTogether records.
func (w *work) push(cs []record.Changeset, out []store.Outcome) error {
	next := &w.db.merger.scratch.next
	defer next.reset()
	for i, c := range cs {
		if out[i].Status == store.Refused {
			continue
		}
		if next.records >= maxTogether || c.Sequence == 0 {
			if err := w.apply(next, out); err != nil {
				return err
			}
		}
		var err error
		if out[i], err = w.admit(c, next.at(c.Incarnation.Node, w.st)); err != nil {
			return err
		}
		if out[i].Status == store.Applied && c.Sequence > 0 {
			next.add(c, i)
		}
	}
	return w.apply(next, out)
}

// admit decides what to do with a changeset, given the position of its node. It applies an
// eviction at once. For Applied, the caller merges the changeset.
func (w *work) admit(c record.Changeset, at record.Position) (store.Outcome, error) {
	n := c.Incarnation.Node
	switch merge.Pushed(c, at, n == w.db.cfg.Node) {
	case merge.Known:
		return store.Outcome{Status: store.Known}, nil
	case merge.Own:
		return store.Outcome{Status: store.Known}, w.laterCopyFound(c.Position())
	case merge.Early:
		return store.Outcome{Status: store.Early}, nil
	}
	if c.Sequence == 0 {
		return store.Outcome{Status: store.Applied}, w.replaceRows(c.Position(), nil, store.Sync)
	}
	if w.st.withheldBytes[n] > w.db.merger.maxWithheld {
		w.db.metrics.capped.Inc()
		return store.Outcome{Status: store.Refused, Err: fmt.Errorf("more than %d bytes of records from node %s are withheld (received but not applied): see 'firebreak withheld list', then release or discard them", w.db.merger.maxWithheld, n)}, nil
	}
	return store.Outcome{Status: store.Applied}, nil
}

// maxTogether is how many records are merged in one batch, unless a single changeset has more.
// Most changesets have one small row, and a call of SQLite takes longer than writing that.
const maxTogether = 64

// batch is changesets that are merged together.
type batch struct {
	cs      []record.Changeset
	places  []int // their indexes in the list of outcomes
	moved   map[record.Node]record.Position
	records int
}

// reset empties b, and keeps its memory.
func (b *batch) reset() {
	clear(b.cs)
	clear(b.moved)
	b.cs, b.places, b.records = b.cs[:0], b.places[:0], 0
}

func (b *batch) at(n record.Node, st *state) record.Position {
	if p, ok := b.moved[n]; ok {
		return p
	}
	return st.have.At(n)
}

func (b *batch) add(c record.Changeset, place int) {
	if b.moved == nil {
		b.moved = map[record.Node]record.Position{}
	}
	b.cs, b.places, b.records = append(b.cs, c), append(b.places, place), b.records+len(c.Records)
	b.moved[c.Incarnation.Node] = c.Position()
}

// apply merges a batch, logs its changesets, and empties it.
func (w *work) apply(b *batch, out []store.Outcome) error {
	defer b.reset()
	if len(b.cs) == 0 {
		return nil
	}
	withheld, err := w.mergeChangesets(b.cs)
	if err != nil {
		return err
	}
	changes := w.changes
	w.changes = nil
	for i, c := range b.cs {
		n := 0
		for n < len(changes) && changes[n].Point == c.Position() {
			n++
		}
		id, err := w.incarnationID(c.Incarnation)
		if err != nil {
			return err
		}
		w.logChangeset(c, id, changes[:n:n])
		changes = changes[n:]
		out[b.places[i]].Withheld = withheld[c.Position()]
	}
	return nil
}
