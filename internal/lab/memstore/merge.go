package memstore

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/merge"
)

// check returns the row that a table shows for a record, or why it cannot show it.
func (s *Store) check(r record.Record) (store.Row, store.Reason) {
	t := s.st.table(r.Table)
	switch {
	case t == nil:
		return nil, store.ReasonSchema
	case !r.Timestamp().Valid():
		return nil, store.ReasonClock
	case r.Deleted:
		return nil, ""
	}
	row, _, err := t.Row(r)
	if err != nil || s.constrain(*t, row) != nil {
		return nil, store.ReasonConstraint
	}
	return row, ""
}

// constrain returns an error if a constraint refuses a row.
func (s *Store) constrain(t schema.Table, row store.Row) error {
	for i, c := range t.Columns {
		if c.NotNull && row[len(t.Key)+i].Type == record.Null {
			return fmt.Errorf("NOT NULL constraint failed: %s.%s", t.Name, c.Name)
		}
	}
	if s.cfg.Check == nil {
		return nil
	}
	return s.cfg.Check(t.Name, row)
}

// merge carries out the verdict on a record, and reports whether it cannot be shown.
// Received says that its changeset was received before.
func (s *Store) merge(k stored, received bool) (withheld bool) {
	k.row, k.reason = s.check(k.rec)
	p := placeOf(k.rec)
	was := s.st.rows.get(p)
	is := was
	old := s.st.horizon.MayHaveDeleted(k.rec) && !s.st.have.Shared.Covers(s.cfg.Mutant.Origin(k.at)) && s.cfg.Mutant != ShowsLate
	verdict := merge.Decide(
		merge.Incoming{Record: k.rec, At: k.at, Received: received, Refusal: k.reason, Old: old},
		merge.Existing{Visible: was.visible.rank(), Withheld: was.withheld.rank(), Live: was.latest() != nil && !was.latest().rec.Deleted},
	)
	if verdict.Supersedes {
		is.withheld = nil
	}
	k.reason = verdict.Reason
	switch verdict.Action {
	case merge.Stub, merge.SetAside:
		s.st.foreign = append(s.st.foreign, &k)
	case merge.Withhold:
		is.withheld = &k
	case merge.Show:
		is.visible = &k
		if k.rec.Deleted && k.rec.Kind == record.Owned {
			is.visible = nil
		}
		if k.since == 0 {
			k.since = s.st.age.Look(s.cfg.Now())
		}
	}
	if is != was {
		s.st.clock.Observe(k.rec.Timestamp())
		s.put(p, is)
	}
	return k.reason != ""
}

func same(a, b store.Row) bool { return slices.EqualFunc(a, b, record.Value.Equal) }

// define replaces the tables, and merges all records of known tables anew.
func (s *Store) define(tables []schema.Table) {
	s.st.tables = tables
	for _, is := range s.st.rows {
		if s.st.table(is.place().table) == nil {
			continue
		}
		s.put(is.place(), slot{})
		for _, k := range []*stored{is.visible, is.withheld} {
			if k != nil {
				s.merge(*k, false)
			}
		}
	}
	s.appendLog(record.Changeset{})
}

// mergeChangeset merges the records of a changeset, and returns how many cannot be shown. Anew also
// merges shared records that were received before.
func (s *Store) mergeChangeset(c record.Changeset, anew bool) (withheld int) {
	received := !anew && s.st.have.Shared.Covers(s.cfg.Mutant.Origin(c.Position())) && s.cfg.Mutant != Again
	for _, r := range c.Records {
		if s.merge(stored{rec: r, at: c.Position(), wall: c.Wall}, received) {
			withheld++
		}
	}
	return withheld
}

// Push implements store.Store.
func (s *Store) Push(_ context.Context, cs []record.Changeset) (out []store.Outcome, err error) {
	err = s.write(func() error {
		for _, c := range cs {
			out = append(out, s.push(c))
		}
		return nil
	})
	return out, err
}

func (s *Store) push(c record.Changeset) store.Outcome {
	if err := c.Check(); err != nil {
		return store.Outcome{Status: store.Refused, Err: err}
	}
	node := c.Incarnation.Node
	switch merge.Pushed(c, s.st.have.At(node), node == s.cfg.Node && s.cfg.Mutant != TakesOwn) {
	case merge.Known:
		return store.Outcome{Status: store.Known}
	case merge.Own:
		s.laterCopyFound(c.Position())
		return store.Outcome{Status: store.Known}
	case merge.Early:
		if s.cfg.Mutant != OverGap {
			return store.Outcome{Status: store.Early}
		}
	}
	if c.Sequence == 0 {
		s.replaceRows(store.Set{At: c.Position()}, store.Sync)
		return store.Outcome{Status: store.Applied}
	}
	withheld := s.mergeChangeset(c, false)
	s.appendLog(c)
	return store.Outcome{Status: store.Applied, Withheld: withheld}
}

// laterCopyFound is called when a peer has a later copy of this node's rows. After Begin, the node
// keeps its own rows, and goes on under a new incarnation above the copy.
func (s *Store) laterCopyFound(at record.Position) {
	if s.hasBegun {
		s.newIncarnation(at)
		s.openIncarnation()
	}
}

// Evict implements store.Store.
func (s *Store) Evict(_ context.Context, node record.Node, known record.Position) (at record.Position, err error) {
	err = s.write(func() error {
		boot := max(known.Incarnation.Boot, s.st.have.At(node).Incarnation.Boot, uint64(max(0, s.cfg.Now().Unix()-1))) + 1
		if boot >= record.MaxBoot || node == s.cfg.Node {
			return fmt.Errorf("evict %s: no start is left above %d", node, boot-1)
		}
		at = record.Position{Incarnation: record.Incarnation{Node: node, Boot: boot, Bits: s.cfg.Rand()}}
		s.replaceRows(store.Set{At: at}, store.Sync)
		s.local = append(s.local, record.Changeset{Incarnation: at.Incarnation})
		return nil
	})
	return at, err
}

// Forget implements store.Store.
func (s *Store) Forget(_ context.Context, before time.Time, limit int) (dropped int, err error) {
	err = s.write(func() error {
		now := s.cfg.Now()
		s.st.age.Look(now)
		until := s.st.age.Before(now.Sub(before))
		if s.cfg.Mutant == ByWall {
			until = before.UnixMilli()
		}
		for _, is := range s.st.rows {
			k := is.visible
			if k == nil || !k.rec.Deleted || k.since >= until || dropped == limit {
				continue
			}
			at := s.cfg.Mutant.Origin(k.at)
			if !s.st.have.Shared.Covers(at) && s.cfg.Mutant != ForgetEarly {
				continue
			}
			s.put(is.place(), slot{withheld: is.withheld})
			if dropped++; s.cfg.Mutant != NoFloor {
				s.st.horizon = maps.Clone(s.st.horizon)
				s.st.horizon.Add(at)
				s.st.horizon.AddDelete(k.rec)
			}
		}
		return nil
	})
	return dropped, err
}

// ForgetNodes implements store.Store.
func (s *Store) ForgetNodes(_ context.Context, most int, met ...record.Node) error {
	return s.write(func() error {
		if s.hasBegun {
			s.st.horizon = maps.Clone(s.st.horizon)
			s.cfg.Mutant.forget(s.st.have, s.st.horizon, most, append(met, s.cfg.Node))
		}
		return nil
	})
}

// receiver implements store.Receiver.
type receiver struct {
	s    *Store
	why  store.Purpose
	kept map[record.Hash]bool // shared rows that the peer has: see store.HashOfRow
	set  store.Set            // the current set so far
}

// Receive implements store.Store.
func (s *Store) Receive(why store.Purpose) store.Receiver {
	return &receiver{s: s, why: why, kept: map[record.Hash]bool{}}
}

// Take implements store.Receiver.
func (r *receiver) Take(_ context.Context, pages ...store.Page) error {
	return r.s.write(func() error {
		for _, p := range pages {
			r.take(p)
		}
		r.s.appendLog(record.Changeset{})
		return nil
	})
}

func (r *receiver) take(p store.Page) {
	for _, c := range p.Shared {
		r.s.mergeChangeset(c, r.why != store.Sync)
	}
	for _, h := range p.Kept {
		r.kept[h] = true
	}
	if p.Covered != nil {
		r.s.cover(*p.Covered, r.kept)
	}
	if len(p.Log)+len(p.Sets) > 0 {
		r.s.appendLog(record.Changeset{})
	}
	for _, c := range p.Log {
		r.s.push(c)
	}
	for _, set := range p.Sets {
		if set.At != r.set.At {
			r.set = store.Set{At: set.At}
		}
		if r.set.Records = append(r.set.Records, set.Records...); set.Last {
			r.s.applyCopy(r.set, r.why)
			r.set = store.Set{}
		}
	}
}

// cover ends the shared part of an answer: this node has received what the peer has received. If
// this node was below the peer's tombstone horizon, it also drops the rows that the peer has
// deleted.
func (s *Store) cover(c store.Covered, there map[record.Hash]bool) {
	stays := func(k *stored) *stored {
		if k == nil {
			return nil
		}
		peer := c
		if s.cfg.Mutant == DropAll || c.Shared.Covers(s.cfg.Mutant.Origin(k.at)) {
			peer.Shared = record.Vector{k.at.Incarnation: k.at.Sequence}
		}
		switch merge.Listed(k.rec, k.at, peer, there) {
		case merge.Show:
			return k
		case merge.SetAside:
			s.st.foreign = append(s.st.foreign, &stored{rec: k.rec, at: k.at, reason: store.ReasonLate})
		}
		return nil
	}
	for _, is := range s.st.rows {
		if c.Listed && is.owner() == "" {
			s.put(is.place(), slot{stays(is.visible), stays(is.withheld)})
		}
	}
	s.st.have.Shared.Join(c.Shared)
	s.st.horizon = maps.Clone(s.st.horizon)
	s.st.horizon.Join(c.Horizon)
	for _, t := range s.st.tables {
		s.st.clock.Observe(s.st.horizon.LastDelete(t.ID))
	}
}

// applyCopy applies a copy of all rows of a node, unless this node has a later one.
func (s *Store) applyCopy(set store.Set, why store.Purpose) {
	at, n := set.At, set.At.Incarnation.Node
	if n == "" { // the position of all nodes without an entry; before Begin, this node may be one of them
		if s.hasBegun {
			s.st.have.Move(at)
		}
		return
	}
	switch merge.Copied(at, s.st.have.At(n), n == s.cfg.Node && (s.cfg.Mutant != TakesOwn || !s.hasBegun), why) {
	case merge.Own:
		if !s.hasBegun && (!at.Evicted() || s.cfg.Mutant == TakesEvicted) && s.recalled.At.Before(at) {
			s.recalled = set
		}
		s.laterCopyFound(at)
	case merge.Apply:
		s.replaceRows(set, why)
	}
}

// replaceRows replaces all rows of a node by those of set. To unite two copies, it adds missing
// rows, and replaces those whose cells are lower.
func (s *Store) replaceRows(set store.Set, why store.Purpose) {
	at := set.At
	for _, is := range s.st.rows {
		if why != store.Unite && is.owner() == at.Incarnation.Node {
			s.put(is.place(), slot{})
		}
	}
	for _, r := range set.Records {
		if mine := s.st.rows.get(placeOf(r)).latest(); why != store.Unite || mine == nil || mine.rec.Deleted || string(mine.rec.Cells) < string(r.Cells) {
			s.merge(stored{rec: r, at: at, wall: s.cfg.Now().UnixMilli()}, false)
		}
	}
	s.appendLog(record.Changeset{})
	s.st.have.Move(at)
}
