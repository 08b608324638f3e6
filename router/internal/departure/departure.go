// Package departure keeps machines from returning from the past. A machine departs when it ends, moves or
// loses its address. A router and a catalog each note the departures that they see, with the position of
// the machine's worker. They then ask Judge about every word that would bring a machine to an address.
//
// A word is believed if it is not from before the departure. A displacement is no write of the worker, so
// it ends only with a later position, from a source that hears the worker's node.
//
// A stream never goes back in time. So the stream that reported a departure may also undo it, as a
// canary's rollback does.
//
// Pods have no positions, and neither has a machine that a router's list merely lacks. Such
// a machine returns with any change, but with a source's first list only if that source is ready.
//
// Nothing here concerns a machine that has never departed. The package does no I/O.
package departure

import (
	"time"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
)

// LostAfter is how long a ready source may stay behind a departure. After that, the writes that it lacks
// count as lost.
const LostAfter = 30 * time.Second

// Remembered is how many of the latest departures a Log has at least. It has at most twice as many.
const Remembered = 1 << 14

// Key identifies a worker's machine in an app. Files store it.
type Key uint64

// KeyOf returns the Key of a machine.
func KeyOf(region, app, worker, id string) Key {
	b := make([]byte, 0, 256) // on the stack
	for _, name := range [...]string{region, app, worker, id} {
		b = append(append(b, name...), 0)
	}
	return Key(xxh3.Hash(b))
}

// Word is what a source says about a machine.
type Word struct {
	Stream    uint32         // numbers the reader's streams from 1; zero for none
	At        claim.Position // of the machine's worker; may be unknown
	Displaced bool
	Confirmed bool // the source hears the worker's node
	Listed    bool // the reader lacks the machine, and the source's first list has it

	Ready    bool          // the source has caught up with its region
	ReadyFor time.Duration // how long it has been ready since it sent the word
}

// Verdict says what a reader does with a word.
type Verdict uint8

// The verdicts.
const (
	Believe Verdict = iota
	Wait            // keep what you have, and ask again when the source's position or readiness has changed
	Drop            // the region has lost the departure, and nobody vouches for either version: serve none
)

// mark is a departure, or the word that has undone one.
type mark struct {
	at        claim.Position
	stream    uint32
	displaced bool
	returned  bool
}

func markOf(w Word) mark { return mark{at: w.At, stream: w.Stream, displaced: w.Displaced} }

// Log has the latest departures. The zero value is empty. Not safe for concurrent use.
type Log struct {
	recent  map[Key]mark // replaces older when it is full
	older   map[Key]mark // has no key of recent
	encoded []byte       // the result of Encode; nil after a change
}

// IsEmpty reports whether no departure is known, so that every word is believed.
func (l *Log) IsEmpty() bool { return len(l.recent)+len(l.older) == 0 }

func (l *Log) find(k Key) (mark, bool) {
	if m, ok := l.recent[k]; ok {
		return m, true
	}
	m, ok := l.older[k]
	return m, ok
}

func (l *Log) set(k Key, m mark) {
	l.Forget(k)
	if len(l.recent) >= Remembered {
		l.older = l.recent
		l.recent = nil
	}
	if l.recent == nil {
		l.recent = map[Key]mark{}
	}
	l.recent[k] = m
}

// Forget removes the departure of a machine.
func (l *Log) Forget(k Key) {
	delete(l.recent, k)
	delete(l.older, k)
	l.encoded = nil
}

// Note records that a machine has departed, unless a later word is known. A departure without a position
// replaces a return, because other sources may have that same version with an earlier position.
func (l *Log) Note(k Key, w Word) {
	m, ok := l.find(k)
	isLater := !w.At.Before(m.at) || m.returned && !w.At.IsKnown()
	if !ok || isLater && m != markOf(w) {
		l.set(k, markOf(w))
	}
}

// Judge decides about a word that would bring a machine to an address where the reader does not serve it,
// or end it. A word that is believed takes the place of the departure.
func (l *Log) Judge(k Key, w Word) Verdict {
	m, ok := l.find(k)
	if !ok {
		return Believe
	}
	verdict := m.judge(w)
	next := markOf(w)
	next.returned = true
	if verdict == Believe && m != next {
		l.set(k, next)
	}
	return verdict
}

func (m mark) judge(w Word) Verdict {
	switch {
	case w.Stream != 0 && w.Stream == m.stream, m.isFollowedBy(w):
		return Believe
	case !w.Ready || w.ReadyFor < LostAfter:
		return Wait
	case w.Confirmed:
		return Believe
	}
	return Drop
}

// isFollowedBy reports whether a word is at least as new as the departure.
func (m mark) isFollowedBy(w Word) bool {
	switch {
	case !m.at.IsKnown() || !w.At.IsKnown():
		return !w.Listed || w.Ready
	case m.displaced && !w.Displaced:
		return w.Confirmed && m.at.Before(w.At)
	}
	return !w.At.Before(m.at)
}
