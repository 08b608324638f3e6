package kernel

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replica"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/store/memory"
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

	*replica.Core
	id      string
	starts  *replica.Start // nil once this start may write
	recalls bool           // it takes its rows from a peer
	early   map[record.Node][]record.Changeset
	asked   []*question
	wakeAt  time.Duration
	local   []record.Changeset // committed, not sent yet
}

// Rules that World.Mutant can break, of the code around a core and a store.
const (
	AsksNobody       memory.Mutant = "a start asks nobody"
	WaitsNot         memory.Mutant = "an empty disk waits for nobody"
	RepairsNot       memory.Mutant = "no repair"
	RepairsBelow     memory.Mutant = "repair from below the floor"
	MixesGenerations memory.Mutant = "nodes of two generations talk to each other"
)

// Counts are of all starts of a shard.
type Counts struct {
	Arrived, Taken uint64 // changesets that were pushed here
	Early          uint64 // changesets that arrived before an earlier one of their writer
	Syncs, Failed  uint64 // syncs that were requested, and those that failed
	Repairs        uint64 // nodes and parts of the shared rows that differed
}

const earlyMost = 256

func (l *Shard) start() {
	w := l.Process.World
	l.Store, l.early, l.asked, l.wakeAt, l.local = l.Open(l), map[record.Node][]record.Changeset{}, nil, 0, nil
	l.Store.OnCommit(func(c record.Changeset) { l.local = append(l.local, c) })
	l.Core = replica.New(l.Store.Received, w.Stream("core "+l.ID()).Uint64(), w.Now())
	l.starts, l.recalls = nil, false
	l.Changed("opens")
	if l.Peers {
		l.starts = replica.NewStart(l.Process.Name, l.Store.Received().At(l.Process.Name), l.Alone || w.Mutant == WaitsNot || w.Mutant == AsksNobody, w.Now())
		l.begin()
	} else {
		must(l.Store.Begin(context.Background(), record.Position{}))
		l.Changed("begins")
	}
	l.pump()
}

// ID returns the name of the process and of the shard.
func (l *Shard) ID() string { return l.id }

// Begun reports whether this start may write.
func (l *Shard) Begun() bool { return l.Store != nil && l.starts == nil }

// Changed sends what the store has committed, and calls Did. It is called after
// everything that may have changed the store.
func (l *Shard) Changed(what string) {
	for len(l.local) > 0 {
		c := l.local[0]
		l.local = l.local[1:]
		if l.Wrote != nil {
			l.Wrote(c)
		}
		frame := l.Process.World.Packing.Push(replica.NewPush(c))
		for _, p := range l.Process.conns {
			if w := l.Process.World; w.Full > 0 && w.Stream("queues of "+l.ID()).Float64() < w.Full {
				continue
			}
			l.send(p.peer.Name, push, push, frame, func(to *Shard) { to.frame(l.Process, frame) })
		}
	}
	if l.Did != nil {
		l.Did(what)
	}
}

// send puts a frame on its way to a peer. It reports false if the peer is not connected.
func (l *Shard) send(to record.Node, class, kind string, frame []byte, deliver func(*Shard)) bool {
	i, ok := l.Process.find(to)
	if !ok {
		return false
	}
	w, c := l.Process.World, l.Process.conns[i]
	w.Note(kind+" to "+string(to), l.ID(), frame)
	t := w.Traffic[kind]
	w.Traffic[kind] = Traffic{t.Frames + 1, t.Bytes + len(frame)}
	peer := c.peer.Shard(l.Name)
	w.Net.Send(string(l.Process.Name), string(to), c.life, l.Name+" "+class, len(frame), func() { deliver(peer) })
	return true
}

// pump carries out the requests of the core.
func (l *Shard) pump() {
	w := l.Process.World
	l.Core.Tick(w.Now())
	todo := l.Core.Ready()
	if n := todo.Tell; n != "" {
		frame := replica.NewDigest(l.Store.Received().Digest())
		l.send(n, push, "digest", frame, func(to *Shard) { to.frame(l.Process, frame) })
	}
	if n := todo.List; n != "" {
		l.list(n, func(have record.Received, ok bool) {
			if ok {
				l.Core.Listed(w.Now(), n, have)
			}
		})
	}
	if n := todo.Sync; n != "" {
		l.Sync(n, store.Question{Have: l.Store.Received()}, store.Sync, func(ok bool) { l.Core.Synced(w.Now(), n, ok) })
	}
	if n := todo.Repair; n != "" {
		l.Repair(n)
	}
	at := max(l.Core.Wake(), w.Now()+time.Millisecond)
	if l.wakeAt > w.Now() && l.wakeAt <= at {
		return
	}
	l.wakeAt = at
	w.At(at, l.Process.Life, func() {
		if l.wakeAt <= w.Now() {
			l.wakeAt = 0
		}
		l.pump()
	})
}

func (l *Shard) met(n record.Node) {
	l.Core.Connected(n)
	l.begin()
	l.pump()
}

func (l *Shard) lost(n record.Node) {
	l.Core.Lost(n)
	delete(l.early, n)
	if l.starts != nil {
		l.starts.Lost(n)
	}
	for _, q := range slices.Clone(l.asked) {
		if q.to == n {
			l.answered(q, nil)
		}
	}
	l.begin()
	l.pump()
}

// begin restores this node's own rows from the peers with the latest copy, and then lets the
// store write. It is called again whenever a peer connects, answers or is lost.
func (l *Shard) begin() {
	w, self := l.Process.World, l.Process.Name
	if l.starts == nil || l.recalls {
		return
	}
	for _, c := range l.Process.conns {
		n := c.peer.Name
		if w.Mutant == AsksNobody || !l.starts.Ask(n) {
			continue
		}
		l.list(n, func(have record.Received, ok bool) {
			at := have.At(self)
			if w.Mutant == memory.TakesEvicted && at.Evicted() {
				at.Sequence = 1
			}
			switch {
			case l.starts == nil:
				return
			case ok:
				l.starts.Answered(w.Now(), n, at)
				l.begin()
			default:
				l.starts.Lost(n)
				w.At(w.Now()+100*time.Millisecond, l.Process.Life, l.begin)
			}
		})
	}
	over, again := l.starts.Over(w.Now())
	if !over {
		w.At(max(again, w.Now()+time.Millisecond), l.Process.Life, l.begin)
		return
	}
	l.recalls = true
	l.recall(record.Position{})
}

func (l *Shard) recall(known record.Position) {
	from, latest := l.starts.Latest()
	if known.Before(latest) {
		known = latest
	}
	if from != "" {
		l.Sync(from, store.Question{Node: l.Process.Name}, store.Sync, func(bool) {
			l.starts.Lost(from)
			l.recall(known)
		})
		return
	}
	l.starts = nil
	must(l.Store.Begin(context.Background(), known))
	l.Changed("begins")
}

// Update runs one transaction.
func (l *Shard) Update(fn func(store.Tx) error) (store.Commit, error) {
	c, err := l.Store.Update(context.Background(), fn)
	l.Changed("writes")
	return c, err
}

// frame handles a frame that a peer sent without being asked.
func (l *Shard) frame(from *Process, b []byte) {
	f, err := replica.ReadFrame(b, l.Process.World.Packing)
	must(err)
	if f.Digest != nil {
		l.Core.Heard(from.Name, *f.Digest)
	} else {
		l.Counts.Arrived += uint64(len(f.Changesets))
		l.Push(from, f.Changesets)
	}
	l.pump()
}

// Push gives the store changesets of a peer, with earlier ones that had to wait for them.
func (l *Shard) Push(from *Process, cs []record.Changeset) {
	cs = append(slices.Clone(cs), l.early[from.Name]...)
	slices.SortStableFunc(cs, func(a, b record.Changeset) int {
		return cmp.Or(a.Incarnation.Compare(b.Incarnation), cmp.Compare(a.Sequence, b.Sequence))
	})
	delete(l.early, from.Name)
	out, err := l.Store.Push(context.Background(), cs)
	if errors.Is(err, memory.ErrFull) {
		return // a later sync brings them
	}
	must(err)
	for i, o := range out {
		switch o.Status {
		case store.Applied:
			l.Counts.Taken++
		case store.Early:
			l.Counts.Early++
			if len(l.early[from.Name]) < earlyMost {
				l.early[from.Name] = append(l.early[from.Name], cs[i])
			}
			l.Core.Early(l.Process.World.Now(), cs[i].Position())
		case store.Refused:
			panic(o.Err) // simulated nodes keep to the protocol
		}
	}
	l.Changed("takes a push")
}

// must panics at an error that only a mistake in a test can cause.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
