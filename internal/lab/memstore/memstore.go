// Package memstore is a store without a database, for simulation and tests. It follows the same
// rules as the real one (package merge), on an in-memory Disk that can lose what was not synced,
// and can be copied and restored. It has no SQL: a function says which rows a constraint refuses.
// The same calls always lead to the same store.
package memstore

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// Config of a store.
type Config struct {
	Fleet   string
	Cluster string                                  // "global" or "region/<name>"
	Node    record.Node                             // required
	Tables  []schema.Table                          // with ids
	Peers   bool                                    // writes wait for Begin, because peers may have later rows of this node
	Keep    int                                     // entries of the log to keep; zero means all
	Now     func() time.Time                        // nil means time.Now
	Rand    func() uint64                           // random bits of incarnations; nil means random
	Disk    *Disk                                   // nil means an empty disk
	Check   func(table string, row store.Row) error // returns an error for a row that a constraint refuses; nil means no constraints
	Full    func() bool                             // reports whether the disk refuses the write that is about to happen; nil means never
	Mutant  Mutant                                  // breaks a rule, to test that tests notice
}

// ErrFull refuses a write while Config.Full reports true. The store stays as it was.
var ErrFull = errors.New("the disk is full")

// Store implements store.Store. Safe for concurrent use.
type Store struct {
	// Set by Open, then constant.
	cfg    Config
	opened uint64        // number of the last log entry at the start; how rows were before older changes is unknown
	begun  chan struct{} // closed once this node may write

	have   atomic.Pointer[record.Received] // of the last write
	writer atomic.Pointer[record.Incarnation]

	mu       sync.Mutex
	disk     *Disk
	ended    bool
	hasBegun bool // begun is closed
	onCommit func(record.Changeset)
	recalled store.Set     // latest copy of this node's rows that a peer has, for Begin
	wake     chan struct{} // closed and replaced after each write

	// Of the current write.
	st     *state
	before map[place]slot     // what there was at the places that have changed since the last entry of the log
	local  []record.Changeset // for onCommit
}

var _ store.Store = (*Store)(nil)

// Open opens a store on a disk.
func Open(cfg Config) (*Store, error) {
	if cfg.Node == "" {
		return nil, errors.New("memory store: no node")
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Rand == nil {
		cfg.Rand = rand.Uint64
	}
	if cfg.Disk == nil {
		cfg.Disk = &Disk{}
	}
	if cfg.Disk.now == nil {
		cfg.Disk.now = &state{have: record.Received{Nodes: map[record.Node]record.Position{}, Shared: record.Vector{}}, horizon: record.Vector{}}
	}
	s := &Store{
		cfg: cfg, disk: cfg.Disk,
		begun: make(chan struct{}), wake: make(chan struct{}), onCommit: func(record.Changeset) {},
	}
	err := s.write(func() error {
		s.st.age = s.st.age.Resume(s.cfg.Now())
		s.newIncarnation(record.Position{})
		if len(s.st.log) == 0 {
			s.st.log = []entry{{told: store.Entry{Position: s.feedPosition(0)}}}
		}
		s.opened = s.st.last().Sequence
		s.define(cfg.Tables)
		return nil
	})
	if err == nil && !cfg.Peers {
		err = s.Begin(context.Background(), record.Position{})
	}
	return s, err
}

// write calls fn with a copy of the state, which replaces the state unless fn fails.
func (s *Store) write(fn func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return store.ErrClosed
	}
	if s.cfg.Full != nil && s.cfg.Full() {
		return ErrFull
	}
	s.st, s.before, s.local = s.disk.now.clone(), map[place]slot{}, nil
	if err := fn(); err != nil {
		return err
	}
	if s.disk.now = s.st; len(s.local) > 0 {
		s.disk.synced = s.st
	}
	s.have.Store(&s.st.have)
	close(s.wake)
	s.wake = make(chan struct{})
	for _, c := range s.local {
		s.onCommit(c)
	}
	return nil
}

// newIncarnation takes a new incarnation, above known and above all of this node on the disk. Its
// boot is at least the current Unix time.
func (s *Store) newIncarnation(known record.Position) {
	at := s.st.have.At(s.cfg.Node)
	boot := max(known.Incarnation.Boot+1, at.Incarnation.Boot+1, uint64(max(1, s.cfg.Now().Unix())))
	w := record.Incarnation{Node: s.cfg.Node, Boot: boot, Bits: s.cfg.Rand()}
	if s.cfg.Mutant == OldStart && at.Sequence > 0 {
		w = at.Incarnation
	}
	s.writer.Store(&w)
}

// Begin implements store.Store.
func (s *Store) Begin(_ context.Context, known record.Position) error {
	return s.write(func() error {
		if s.hasBegun {
			return nil
		}
		if at := s.recalled.At; s.st.have.At(s.cfg.Node).Before(at) {
			s.replaceRows(s.recalled, store.Sync)
		}
		if boot := s.Incarnation().Boot; boot <= known.Incarnation.Boot || boot <= s.st.have.At(s.cfg.Node).Incarnation.Boot {
			s.newIncarnation(known)
		}
		s.hasBegun = true
		close(s.begun)
		s.openIncarnation()
		return nil
	})
}

// openIncarnation writes the first changeset of an incarnation, which has no records.
func (s *Store) openIncarnation() {
	if at := s.st.have.At(s.cfg.Node); at.Incarnation != s.Incarnation() {
		s.commit(record.Changeset{Incarnation: s.Incarnation(), Sequence: 1, Prev: at})
	}
}

// commit applies a changeset of this node.
func (s *Store) commit(c record.Changeset) {
	c.Wall = s.cfg.Now().UnixMilli()
	s.mergeChangeset(c, true)
	s.appendLog(c)
	s.local = append(s.local, c)
}

// put replaces what there is at a place.
func (s *Store) put(p place, to slot) {
	if _, ok := s.before[p]; !ok {
		s.before[p] = s.st.rows.get(p)
	}
	s.st.rows = s.st.rows.put(p, to)
}

// appendLog adds a changeset to the log, with the changes of visible rows since the last entry,
// and moves the position of its node.
func (s *Store) appendLog(c record.Changeset) {
	st, at := s.st, c.Position()
	if c.Sequence > 0 {
		st.have.Move(at)
	}
	if hasShared(c) {
		st.have.Shared.Add(s.cfg.Mutant.Origin(at))
	}
	e := store.Entry{Position: s.feedPosition(st.last().Sequence + 1), Point: at}
	for _, p := range sorted(s.before) {
		if was, is := s.before[p].row(), st.rows.get(p); st.table(p.table) != nil && !same(was, is.row()) {
			change := st.change(p, is)
			change.Old, change.OldKnown = was, true
			e.Changes = append(e.Changes, change)
		}
	}
	clear(s.before)
	if c.Sequence > 0 || len(e.Changes) > 0 {
		st.log = append(st.log, entry{c, e})
	}
	if n := len(st.log) - 1; s.cfg.Keep > 0 && n > s.cfg.Keep {
		st.log = st.log[n-s.cfg.Keep:]
	}
}

// feedPosition returns the position of an entry that this store adds to the log.
func (s *Store) feedPosition(number uint64) store.Position {
	w := s.Incarnation()
	return store.Position{Node: w.Node, Boot: w.Boot, Bits: w.Bits, Sequence: number}
}

// hasShared reports whether the version vector counts a changeset.
func hasShared(c record.Changeset) bool {
	return slices.ContainsFunc(c.Records, func(r record.Record) bool { return r.Kind != record.Owned })
}

// Update implements store.Store.
func (s *Store) Update(ctx context.Context, fn func(store.Tx) error) (out store.Commit, err error) {
	select {
	case <-s.begun:
	case <-ctx.Done():
		return out, &store.NotBegunError{Err: ctx.Err()}
	}
	err = s.write(func() error {
		x := tx{s}
		if err := errors.Join(ctx.Err(), fn(x)); err != nil {
			return err
		}
		at, touched := s.st.have.At(s.cfg.Node), len(s.before) > 0
		c := record.Changeset{Incarnation: s.Incarnation(), Sequence: at.Sequence + 1}
		if err := x.records(&c); err != nil {
			return err
		}
		if len(c.Records) > 0 {
			s.commit(c)
			out = store.Commit{Point: c.Position(), Records: len(c.Records)}
		} else if touched {
			out.Standing = []record.Position{at}
		}
		return nil
	})
	return out, err
}

// Tables implements store.Store.
func (s *Store) Tables() []schema.Table {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.disk.now.tables)
}

// Define replaces the tables while the store runs. Rows of dropped tables and cells of dropped
// columns are kept, and are visible again if those come back.
func (s *Store) Define(tables []schema.Table) error {
	return s.write(func() error {
		s.define(tables)
		return nil
	})
}

// Incarnation implements store.Store.
func (s *Store) Incarnation() record.Incarnation { return *s.writer.Load() }

// Received implements store.Store.
func (s *Store) Received() record.Received { return *s.have.Load() }

// At implements [store.Store].
func (s *Store) At(n record.Node) record.Position { return s.Received().At(n) }

// Reach implements store.Store.
func (s *Store) Reach(ctx context.Context, want record.Received) error {
	for {
		s.mu.Lock()
		reached, ended, wake := s.Received().Reaches(want), s.ended, s.wake
		s.mu.Unlock()
		switch {
		case reached:
			return nil
		case ended:
			return store.ErrClosed
		}
		select {
		case <-wake:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// OnCommit implements store.Store.
func (s *Store) OnCommit(fn func(record.Changeset)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.onCommit = fn
}

// Close implements store.Store.
func (s *Store) Close() error {
	s.end(func(d *Disk) { d.synced = d.now })
	return nil
}

// Crash ends the store like a power failure: the disk loses what was not synced.
func (s *Store) Crash() {
	s.end(func(d *Disk) {
		d.now = d.synced
		*d = *d.Copy() // so that new entries do not overwrite the lost ones, which an image may still have
	})
}

func (s *Store) end(how func(*Disk)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ended {
		s.ended = true
		how(s.disk)
		close(s.wake)
	}
}
