package replication

import (
	"maps"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Start decides when a starting node may write. The node may have an old disk, or an empty
// one. So it first asks its peers for their copies of its own rows, and takes the latest.
// Times are as in [Core]. Not safe for concurrent use.
type Start struct {
	self    record.Node
	mine    record.Position // of the latest copy that this node has
	alone   bool            // configured without seeds: on an empty disk it is the first node
	giveUp  time.Duration   // when a node with an empty disk begins without a peer; zero for never
	since   time.Duration
	first   time.Duration                   // when the first peer answered
	answers map[record.Node]record.Position // of the copies that peers have
	asked   map[record.Node]bool
	failed  map[record.Node]record.Position // answers of peers that then did not send their copy
	lost    record.Position                 // the latest copy that a peer had when it disconnected
}

// startWait is how long a node waits for peers that do not answer.
const startWait = 2 * time.Second

// NewStart returns the start of a node. Mine is the position of its own rows on its disk,
// which is zero on an empty one.
func NewStart(self record.Node, mine record.Position, alone bool, now time.Duration) *Start {
	return &Start{self: self, mine: mine, alone: alone, since: now, answers: map[record.Node]record.Position{}, asked: map[record.Node]bool{}, failed: map[record.Node]record.Position{}}
}

// GiveUpAfter lets a node with an empty disk begin if no peer has connected within d. Zero means
// never.
func (s *Start) GiveUpAfter(d time.Duration) { s.giveUp = d }

// Ask reports whether to ask a connected peer for the position of its copy. It returns true
// once per connection.
func (s *Start) Ask(n record.Node) bool {
	was := s.asked[n]
	s.asked[n] = true
	return !was
}

// Lost removes a peer that has disconnected.
func (s *Start) Lost(n record.Node) {
	for _, at := range []record.Position{s.answers[n], s.failed[n]} {
		if !at.Evicted() && s.lost.Before(at) {
			s.lost = at
		}
	}
	delete(s.asked, n)
	delete(s.answers, n)
	delete(s.failed, n)
}

// Missed reports whether a peer has disconnected with a later copy than this node has taken.
// If the node began now, its older copy would replace that one everywhere.
func (s *Start) Missed() bool { return s.mine.Before(s.lost) }

// Took reports that the node has taken the copy of a peer. Only later copies matter from
// then on.
func (s *Start) Took(n record.Node) {
	if at := s.answers[n]; s.mine.Before(at) {
		s.mine = at
	}
}

// Failed reports that a peer did not send its copy. The copies of other peers come first
// then.
func (s *Start) Failed(n record.Node) {
	if at, ok := s.answers[n]; ok {
		delete(s.answers, n)
		s.failed[n] = at
	}
}

// Again gives the peers that failed another chance. It reports whether one of them has a
// later copy than this node.
func (s *Start) Again() bool {
	maps.Copy(s.answers, s.failed)
	clear(s.failed)
	from, _ := s.Latest()
	return from != ""
}

// Answered records the position of the copy that a peer has.
func (s *Start) Answered(now time.Duration, n record.Node, at record.Position) {
	if len(s.answers) == 0 {
		s.first = now
	}
	s.answers[n] = at
}

// Over reports whether the node has waited long enough for answers. If not, it returns when
// to call it again.
func (s *Start) Over(now time.Duration) (over bool, again time.Duration) {
	until := s.since + startWait
	if s.mine == (record.Position{}) && !s.alone {
		if len(s.answers) == 0 {
			return s.giveUp > 0 && now >= s.since+s.giveUp && len(s.asked) == 0, now + startWait
		}
		until = s.first + startWait
	}
	if now >= until {
		return true, 0
	}
	for n := range s.asked { // in any order
		if _, ok := s.answers[n]; !ok {
			return false, until
		}
	}
	return len(s.asked) > 0 || s.alone && s.mine == (record.Position{}), until
}

// Waits reports whether the node cannot start because its disk is empty and no peer has
// answered.
func (s *Start) Waits() bool {
	return s.mine == (record.Position{}) && !s.alone && s.giveUp == 0 && len(s.answers) == 0
}

// Latest returns the peer with the latest copy, or an empty name if this node has it. Known is
// the highest position of all, evictions included: the new incarnation must be above it. The
// empty copy that an eviction leaves is never taken.
func (s *Start) Latest() (from record.Node, known record.Position) {
	best := s.mine
	known = s.mine
	for n, at := range s.answers { // in any order
		if known.Before(at) {
			known = at
		}
		if !at.Evicted() && (best.Before(at) || best == at && from != "" && n < from) {
			from, best = n, at
		}
	}
	return from, known
}
