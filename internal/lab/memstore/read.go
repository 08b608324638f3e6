package memstore

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// snapshot implements store.Snapshot.
type snapshot struct {
	st        *state
	newHasher func() *record.Hasher // a hasher is large, and few snapshots need one
	mutant    Mutant
}

// Snapshot implements store.Store.
func (s *Store) Snapshot(ctx context.Context) (store.Snapshot, error) { return s.snapshot(ctx) }

func (s *Store) snapshot(ctx context.Context) (*snapshot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return nil, store.ErrClosed
	}
	return &snapshot{s.disk.now, s.newHasher, s.cfg.Mutant}, ctx.Err()
}

func (s *Store) newHasher() *record.Hasher { return record.NewHasher(s.cfg.Fleet, s.cfg.Cluster) }

func (v *snapshot) Position() store.Position { return v.st.last() }

func (v *snapshot) Tables() []schema.Table { return slices.Clone(v.st.tables) }

func (v *snapshot) Received() (record.Received, error) { return v.st.have, nil }

func (v *snapshot) Close() error { return nil }

func (v *snapshot) Scan(table string, prefix []record.Value, fn func(store.Row, record.Position, int64) error) error {
	return v.st.scan(table, prefix, func(k *stored) error {
		if k.rec.Kind == record.Owned {
			return fn(k.row, record.Position{}, 0)
		}
		return fn(k.row, k.at, k.wall)
	})
}

func (v *snapshot) Lookup(table string, keys []record.Value, fn func(int, store.Row) error) error {
	at := slices.IndexFunc(v.Tables(), func(t schema.Table) bool { return t.Name == table })
	if at < 0 {
		return fmt.Errorf("table %s is unknown", table)
	}
	width := len(v.Tables()[at].Key)
	if len(keys)%width != 0 {
		return fmt.Errorf("table %s: the keys have %d values, but each needs %d", table, len(keys), width)
	}
	for i := range len(keys) / width {
		if err := v.st.scan(table, keys[i*width:][:width], func(k *stored) error { return fn(i, k.row) }); err != nil {
			return err
		}
	}
	return nil
}

func (v *snapshot) Withheld() (out []store.Withheld, err error) {
	var all []*stored
	for _, is := range v.st.rows {
		if is.withheld != nil {
			all = append(all, is.withheld)
		}
	}
	all = append(all, v.st.foreign...)
	if len(all) == 0 {
		return nil, nil
	}
	hasher := v.newHasher()
	for _, k := range all {
		table := fmt.Sprintf("%016x", uint64(k.rec.Table))
		if t := v.st.table(k.rec.Table); t != nil {
			table = t.Name
		}
		out = append(out, store.Withheld{
			Table: table, Key: k.rec.Key, Point: k.at, Hash: hasher.Hash(k.rec, k.at),
			Reason: k.reason, Stub: k.reason == store.ReasonOwner,
		})
	}
	return out, nil
}

// Sums implements store.Store.
func (s *Store) Sums(ctx context.Context) (out store.Sums, err error) {
	v, err := s.snapshot(ctx)
	if err != nil {
		return out, err
	}
	out = store.Sums{Nodes: map[record.Node]store.NodeSum{}, Shared: v.st.have.Shared}
	for n, at := range v.st.have.Nodes {
		out.Nodes[n] = store.NodeSum{At: at}
	}
	hasher := s.newHasher()
	for _, is := range v.st.rows {
		k, n := is.latest(), is.owner()
		switch h := hasher.Hash(k.rec, k.at); {
		case k.rec.Deleted:
		case n != "":
			out.Nodes[n] = store.NodeSum{At: out.Nodes[n].At, Sum: out.Nodes[n].Sum.Add(h)}
		default:
			b := &out.Rows[store.BucketOf(k.rec.Table, k.rec.Key)]
			*b = b.Add(h)
		}
	}
	return out, nil
}

// answer implements store.Answer. Each part adds itself to a page; a nil part ends the page.
type answer []func(*store.Page)

// partSize is about how many bytes a part has.
const partSize = 64

// Next implements store.Answer.
func (a *answer) Next(limit int) (page store.Page, err error) {
	if len(*a) == 0 {
		return page, io.EOF
	}
	for size := 0; size < limit && len(*a) > 0; size += partSize {
		add := (*a)[0]
		if *a = (*a)[1:]; add == nil {
			break
		}
		add(&page)
	}
	return page, nil
}

// Answer implements store.Snapshot.
func (v *snapshot) Answer(q store.Question) (store.Answer, error) {
	a, st := &answer{}, v.st
	if q.Node != "" {
		if at := st.have.At(q.Node); at != (record.Position{}) {
			a.set(st, at)
		}
		return a, nil
	}
	if len(q.Buckets) > 0 {
		var asked [store.Buckets]bool
		for _, b := range q.Buckets {
			asked[b] = true
		}
		a.shared(st, func(k *stored) bool { return asked[store.BucketOf(k.rec.Table, k.rec.Key)] })
		return a, nil
	}
	log, tails := v.tails(q.Have)
	var sets answer
	for _, at := range st.have.Beyond(q.Have) {
		if !tails.Whole[at.Incarnation.Node] {
			sets.set(st, at)
		}
	}
	if v.mutant == OwnedFirst {
		*a, sets = append(sets, nil), nil
	}
	if below := !q.Have.Shared.CoversAll(st.horizon); below || !tails.Reached.CoversAll(st.have.Shared) {
		covered := store.Covered{Shared: st.have.Shared, Horizon: st.horizon, Listed: below}
		if v.mutant == VectorFirst && !covered.Listed {
			*a = append(*a, func(p *store.Page) { p.Covered = &covered }, nil)
		}
		a.shared(st, func(k *stored) bool { return !q.Have.Shared.Covers(v.mutant.Origin(k.at)) })
		*a = append(*a, func(p *store.Page) {
			if p.Covered = &covered; !covered.Listed {
				return
			}
			for _, k := range st.shared() {
				p.Kept = append(p.Kept, store.HashOfRow(k.rec.Table, k.rec.Key, k.at))
				if !k.rec.Deleted && !st.have.Shared.CoversAll(q.Have.Shared) {
					p.Kept = append(p.Kept, store.HashOfKey(k.rec.Table, k.rec.Key))
				}
			}
		})
	}
	for _, e := range log {
		if n := e.Incarnation.Node; e.Sequence > 0 && tails.Whole[n] && q.Have.At(n).Before(e.Position()) {
			*a = append(*a, func(p *store.Page) { p.Log = append(p.Log, e.Changeset) })
		}
	}
	*a = append(*a, sets...)
	return a, nil
}

// tails finds the nodes of which the log has all changesets that a peer lacks, and the part of the
// log that has those.
func (v *snapshot) tails(peer record.Received) (log []entry, tails *store.Tails) {
	tails = store.NewTails(v.st.have, peer)
	for i, e := range slices.Backward(v.st.log) {
		if i > 0 && e.Sequence > 0 && tails.Wants(e.Position()) {
			tails.Add(e.Changeset, hasShared(e.Changeset))
			log = v.st.log[i:]
		}
	}
	if v.mutant == ByNode {
		for w, seq := range maps.Clone(tails.Reached) {
			tails.Reached.Add(ByNode.Origin(record.Position{Incarnation: w, Sequence: seq}))
		}
	}
	return log, tails
}

// shared returns all records of shared and ranked rows.
func (st *state) shared() (out []*stored) {
	for _, is := range st.rows {
		for _, k := range []*stored{is.visible, is.withheld} {
			if k != nil && k.rec.Kind != record.Owned {
				out = append(out, k)
			}
		}
	}
	return out
}

// shared adds the wanted shared rows.
func (a *answer) shared(st *state, wanted func(*stored) bool) {
	for _, k := range st.shared() {
		if wanted(k) {
			*a = append(*a, func(p *store.Page) {
				p.Shared = append(p.Shared, record.Changeset{Incarnation: k.at.Incarnation, Sequence: k.at.Sequence, Wall: k.wall, Records: []record.Record{k.rec}})
			})
		}
	}
}

// set adds all owned rows of a node.
func (a *answer) set(st *state, at record.Position) {
	current := func(p *store.Page) *store.Set {
		if n := len(p.Sets); n == 0 || p.Sets[n-1].At != at {
			p.Sets = append(p.Sets, store.Set{At: at})
		}
		return &p.Sets[len(p.Sets)-1]
	}
	for _, is := range st.rows {
		if k := is.latest(); !at.Evicted() && is.owner() == at.Incarnation.Node && !k.rec.Deleted {
			*a = append(*a, func(p *store.Page) {
				set := current(p)
				set.Records = append(set.Records, k.rec)
			})
		}
	}
	*a = append(*a, func(p *store.Page) { current(p).Last = true })
}

// feed implements store.Feed.
type feed struct {
	s    *Store
	last uint64 // number of the last entry that was read
}

// Feed implements store.Store.
func (s *Store) Feed(from store.Position) (store.Feed, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.ContainsFunc(s.disk.now.log, func(e entry) bool { return e.told.Position == from }) {
		return nil, store.ErrResync
	}
	return &feed{s, from.Sequence}, nil
}

// Next implements store.Feed.
func (f *feed) Next(ctx context.Context) ([]store.Entry, error) {
	for {
		f.s.mu.Lock()
		out, err := f.s.after(f.last)
		wake := f.s.wake
		f.s.mu.Unlock()
		if err != nil || len(out) > 0 {
			f.last += uint64(len(out))
			return out, err
		}
		select {
		case <-wake:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// after returns the entries of the log after a number. For entries from before this start, it
// returns the current rows.
func (s *Store) after(number uint64) (out []store.Entry, err error) {
	st := s.disk.now
	first := st.log[0].told.Position.Sequence
	switch {
	case s.ended:
		return nil, store.ErrClosed
	case number < first:
		return nil, store.ErrResync
	}
	for _, e := range st.log[number-first+1:] {
		if e.told.Position.Sequence <= s.opened {
			e.told.Changes = slices.Clone(e.told.Changes)
			for i, c := range e.told.Changes {
				_, p, _ := st.find(c.Table, nil)
				p.key = c.Key
				e.told.Changes[i] = st.change(p, st.rows.get(p))
			}
		}
		out = append(out, e.told)
	}
	return out, nil
}

// change returns a change to the row that a table shows.
func (st *state) change(p place, is slot) store.Change {
	c := store.Change{Key: p.key, New: is.row()}
	if t := st.table(p.table); t != nil {
		c.Table = t.Name
	}
	if is.visible != nil {
		c.Point, c.Wall = is.visible.at, is.visible.wall
	}
	return c
}

// Close implements store.Feed.
func (f *feed) Close() error { return nil }
