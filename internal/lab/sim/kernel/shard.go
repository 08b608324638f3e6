package kernel

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
)

// Store is a store that can crash: data that was not synced is lost.
type Store interface {
	store.Store
	Crash()
}

// Shard is one instance of the replication protocol at a process: a store, and a core that
// keeps it equal to those of the peers.
type Shard struct {
	// Set by the caller before World.Add.
	Name  string
	Open  func(*Shard) Store     // opens the store on its disk; its writes wait for Begin
	Peers bool                   // nodes own rows: a node restores its own from peers before it writes
	Alone bool                   // it need not wait for peers at its start
	Wrote func(record.Changeset) // called with each commit, before it is sent; may be nil
	Did   func(what string)      // called after everything that may have changed the store; may be nil

	Process *Process
	Store   Store // nil while it is down
	Counts  Counts

	*replication.Core
	id      string
	starts  *replication.Start // nil once this start may write
	recalls bool               // it takes its rows from a peer
	early   map[record.Node][]record.Changeset
	asked   []*question
	wakeAt  time.Duration
	local   []record.Changeset // committed, not sent yet
}

// Rules that World.Mutant can break, of the code around a core and a store.
const (
	AsksNobody       memstore.Mutant = "a start asks nobody"
	WaitsNot         memstore.Mutant = "an empty disk waits for nobody"
	RepairsNot       memstore.Mutant = "no repair"
	RepairsBelow     memstore.Mutant = "repair from below the floor"
	MixesGenerations memstore.Mutant = "nodes of two generations talk to each other"
)

// Counts are of all starts of a shard.
type Counts struct {
	Arrived, Taken uint64 // changesets that were pushed here
	Early          uint64 // changesets that arrived before an earlier one of their writer
	Syncs, Failed  uint64 // syncs that were requested, and those that failed
	Repairs        uint64 // nodes and parts of the shared rows that differed
}

const earlyMost = 256

func (s *Shard) start() {
	w := s.Process.World
	s.Store, s.early, s.asked, s.wakeAt, s.local = s.Open(s), map[record.Node][]record.Changeset{}, nil, 0, nil
	s.Store.OnCommit(func(c record.Changeset) { s.local = append(s.local, c) })
	s.Core = replication.New(s.Store.Received, w.Stream("core "+s.ID()).Uint64(), w.Now())
	s.starts, s.recalls = nil, false
	s.Changed("opens")
	if s.Peers {
		s.starts = replication.NewStart(s.Process.Name, s.Store.Received().At(s.Process.Name), s.Alone || w.Mutant == WaitsNot || w.Mutant == AsksNobody, w.Now())
		s.begin()
	} else {
		must(s.Store.Begin(context.Background(), record.Position{}))
		s.Changed("begins")
	}
	s.pump()
}

// ID returns the name of the process and of the shard.
func (s *Shard) ID() string { return s.id }

// Begun reports whether this start may write.
func (s *Shard) Begun() bool { return s.Store != nil && s.starts == nil }

// Changed sends what the store has committed, and calls Did. It is called after
// everything that may have changed the store.
func (s *Shard) Changed(what string) {
	for len(s.local) > 0 {
		c := s.local[0]
		s.local = s.local[1:]
		if s.Wrote != nil {
			s.Wrote(c)
		}
		frame := s.Process.World.Packing.Push(replication.NewPush(c))
		for _, p := range s.Process.conns {
			if w := s.Process.World; w.Full > 0 && w.Stream("queues of "+s.ID()).Float64() < w.Full {
				continue
			}
			s.send(p.peer.Name, push, push, frame, func(to *Shard) { to.frame(s.Process, frame) })
		}
	}
	if s.Did != nil {
		s.Did(what)
	}
}

// send puts a frame on its way to a peer. It reports false if the peer is not connected.
func (s *Shard) send(to record.Node, class, kind string, frame []byte, deliver func(*Shard)) bool {
	i, ok := s.Process.find(to)
	if !ok {
		return false
	}
	w, c := s.Process.World, s.Process.conns[i]
	w.Note(kind+" to "+string(to), s.ID(), frame)
	w.Traffic[kind] += len(frame)
	peer := c.peer.Shard(s.Name)
	w.Net.Send(string(s.Process.Name), string(to), c.life, s.Name+" "+class, len(frame), func() { deliver(peer) })
	return true
}

// pump carries out the requests of the core.
func (s *Shard) pump() {
	w := s.Process.World
	s.Core.Tick(w.Now())
	todo := s.Core.Ready()
	if n := todo.Tell; n != "" {
		frame := replication.NewDigest(s.Store.Received().Digest())
		s.send(n, push, "digest", frame, func(to *Shard) { to.frame(s.Process, frame) })
	}
	if n := todo.List; n != "" {
		s.list(n, func(have record.Received, ok bool) {
			if ok {
				s.Core.Listed(w.Now(), n, have)
			}
		})
	}
	if n := todo.Sync; n != "" {
		s.Sync(n, store.Question{Have: s.Store.Received()}, store.Sync, func(ok bool) { s.Core.Synced(w.Now(), n, ok) })
	}
	if n := todo.Repair; n != "" {
		s.Repair(n)
	}
	at := max(s.Core.Wake(), w.Now()+time.Millisecond)
	if s.wakeAt > w.Now() && s.wakeAt <= at {
		return
	}
	s.wakeAt = at
	w.At(at, s.Process.Life, func() {
		if s.wakeAt <= w.Now() {
			s.wakeAt = 0
		}
		s.pump()
	})
}

func (s *Shard) met(n record.Node) {
	s.Core.Connected(n)
	s.begin()
	s.pump()
}

func (s *Shard) lost(n record.Node) {
	s.Core.Lost(n)
	delete(s.early, n)
	if s.starts != nil {
		s.starts.Lost(n)
	}
	for _, q := range slices.Clone(s.asked) {
		if q.to == n {
			s.answered(q, nil)
		}
	}
	s.begin()
	s.pump()
}

// begin restores this node's own rows from the peers with the latest copy, and then lets the
// store write. It is called again whenever a peer connects, answers or is lost.
func (s *Shard) begin() {
	w, self := s.Process.World, s.Process.Name
	if s.starts == nil || s.recalls {
		return
	}
	for _, c := range s.Process.conns {
		n := c.peer.Name
		if w.Mutant == AsksNobody || !s.starts.Ask(n) {
			continue
		}
		s.list(n, func(have record.Received, ok bool) {
			at := have.At(self)
			if w.Mutant == memstore.TakesEvicted && at.Evicted() {
				at.Sequence = 1
			}
			switch {
			case s.starts == nil:
				return
			case ok:
				s.starts.Answered(w.Now(), n, at)
				s.begin()
			default:
				s.starts.Lost(n)
				w.At(w.Now()+100*time.Millisecond, s.Process.Life, s.begin)
			}
		})
	}
	over, again := s.starts.Over(w.Now())
	if !over {
		w.At(max(again, w.Now()+time.Millisecond), s.Process.Life, s.begin)
		return
	}
	s.recalls = true
	s.recall(record.Position{})
}

func (s *Shard) recall(known record.Position) {
	from, latest := s.starts.Latest()
	if known.Before(latest) {
		known = latest
	}
	if from != "" {
		s.Sync(from, store.Question{Node: s.Process.Name}, store.Sync, func(bool) {
			s.starts.Lost(from)
			s.recall(known)
		})
		return
	}
	s.starts = nil
	must(s.Store.Begin(context.Background(), known))
	s.Changed("begins")
}

// Update runs one transaction.
func (s *Shard) Update(fn func(store.Tx) error) (store.Commit, error) {
	c, err := s.Store.Update(context.Background(), fn)
	s.Changed("writes")
	return c, err
}

// frame handles a frame that a peer sent without being asked.
func (s *Shard) frame(from *Process, b []byte) {
	f, err := replication.ReadFrame(b, s.Process.World.Packing)
	must(err)
	if f.Digest != nil {
		s.Core.Heard(from.Name, *f.Digest)
	} else {
		s.Counts.Arrived += uint64(len(f.Changesets))
		s.Push(from, f.Changesets)
	}
	s.pump()
}

// Push gives the store changesets of a peer, with earlier ones that had to wait for them.
func (s *Shard) Push(from *Process, cs []record.Changeset) {
	cs = append(slices.Clone(cs), s.early[from.Name]...)
	slices.SortStableFunc(cs, func(a, b record.Changeset) int {
		return cmp.Or(a.Incarnation.Compare(b.Incarnation), cmp.Compare(a.Sequence, b.Sequence))
	})
	delete(s.early, from.Name)
	out, err := s.Store.Push(context.Background(), cs)
	if errors.Is(err, memstore.ErrFull) {
		return // a later sync brings them
	}
	must(err)
	for i, o := range out {
		switch o.Status {
		case store.Applied:
			s.Counts.Taken++
		case store.Early:
			s.Counts.Early++
			if len(s.early[from.Name]) < earlyMost {
				s.early[from.Name] = append(s.early[from.Name], cs[i])
			}
			s.Core.Early(s.Process.World.Now(), cs[i].Position())
		case store.Refused:
			panic(o.Err) // simulated nodes keep to the protocol
		}
	}
	s.Changed("takes a push")
}

// must panics at an error that only a mistake in a test can cause.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
