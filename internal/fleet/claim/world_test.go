package claim_test

import (
	"fmt"
	"math"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
)

// This file simulates the life of one machine id: workers with nodes, databases and copies
// of the machine, rows that arrive late and in any order, and faults. Package claim makes
// the nodes' decisions.

const workers = 3

// maxVersions limits the versions of a row that may still be in transit.
const maxVersions = 8

// row is a claim.Row in a compact form, because there are very many states.
type row struct {
	State claim.State // zero: there is no row
	Epoch uint8       // top for a destroy
	Why   claim.EndReason
	To    uint8 // 1 + the worker in another region that takes over
	Copy  uint8 // which copy of the machine the row is about; only the test knows that
}

const top = math.MaxUint8

func (x row) claims() bool    { return x.State == claim.Starting || x.State == claim.Started }
func (x row) destroyed() bool { return x.State == claim.Ended && x.Why == claim.Destroyed }

// view has the row of each worker as one node has received it.
type view [workers]row

func (v view) claimed() bool {
	for _, x := range v {
		if x.claims() {
			return true
		}
	}
	return false
}

var places = [2][workers]claim.Location{{{Region: "iad", Worker: "w0"}, {Region: "iad", Worker: "w1"}, {Region: "iad", Worker: "w2"}},
	{{Region: "ams", Worker: "w0"}, {Region: "ams", Worker: "w1"}, {Region: "ams", Worker: "w2"}}}

// spelled are the locations in the format of moved_to.
var spelled = func() (out [2][workers]string) {
	for r := range places {
		for w, p := range places[r] {
			out[r][w] = p.String()
		}
	}
	return out
}()

// budget limits how often each event may happen in a history.
type budget struct{ Take, New, Move, Fail, Beat, Reboot, Withdraw, Destroy, Restore, Alone, Host, Die, Evict uint8 }

// state is one state of the simulated world.
type state struct {
	History  [workers][maxVersions]row // versions of each worker's row
	Versions [workers]uint8            // number of versions in History
	Known    [workers][workers]uint8   // Known[n][w]: which version of w's row node n has
	Runs     [workers]uint8            // 0 nothing, 1 a copy boots, 2 it runs
	Copy     [workers]uint8            // which copy
	Copies   uint8
	Unlisted uint8 // nodes whose daemon has not listed its machines since the node restarted
	Dead     uint8 // hosts that will not come back
	Evicted  uint8
	Orders   [workers]bool // nodes that have told their daemon to stop the copy
	Forgot   uint8         // nodes that restarted since they told their daemon to stop
	Calling  bool          // a destroy in several regions is still in progress
	Used     budget
	Gone     bool  // the machine is destroyed
	Excused  bool  // that no copy runs is not caused by the rules
	Back     bool  // a whole host was restored from an older state after the destroy
	Bad      uint8 // 1: a copy was stopped in favour of one that does not run; 2: a newer copy was stopped in favour of an older one
	Over     bool  // a row has more than maxVersions versions
	Behind   uint8 // nodes whose database was restored from an older state and that have not caught up
}

// model is one case: which events may happen, and which clause of the rules is left out.
type model struct {
	Without clauses
	May     budget
	Region  [workers]uint8 // of each worker
	Absent  bool           // the platform does not stop the source of a move abroad
	Kept    bool           // rows of ended copies stay until the world is quiet; otherwise they are deleted at once
	Tells   bool           // record the events

	work state // the state passed to add; the next step changes it
}

// clauses are the clauses of the rules that can be left out to see what fails. The numbers
// are those of the rules.
type clauses struct {
	HigherEpoch     bool // 1: a take-over raises the epoch
	StartingIsQuiet bool // 2: a starting row hides nothing
	Asking          bool // 3: the winner's node is asked
	NoWhileStopping bool // 3: a node that is giving up its copy answers no
	SaysStopping    bool // 3: the daemon publishes the machine as stopping
	NoUntilListed   bool // 4: a node answers no until its daemon has listed
	TakeWhenListed  bool // 4: it refuses take-overs until then
	TellWhenListed  bool // 4: it does not tell its daemon to stop anything until then
	OwnRowsFirst    bool // 4: a restarted node gets its own rows back first
	TopEpoch        bool // 5: a destroy has the highest epoch
	DestroyUnasked  bool // 5: a destroy counts even if its writer does not answer
	DestroyStays    bool // 5: its row stays
	DestroyIsLast   bool // 5: nothing overwrites it
	Inherits        bool // 5: it passes to the node that evicts its writer
	OnlyNamed       bool // 6: a row of another region hides only rows that name it
	MovedTo         bool // 6: and it does hide those
}

// rule converts a row for the functions of package claim.
func (m *model) rule(x row, w int) claim.Row {
	out := claim.Row{Location: places[m.Region[w]][w], ID: "m", State: x.State, EndReason: x.Why, Epoch: uint64(x.Epoch)}
	if x.State == 0 {
		out.State = claim.Ended // a missing row is treated like an ended one
	}
	if x.Epoch == top {
		out.Epoch = claim.DestroyEpoch
	}
	if x.To > 0 && !m.Without.MovedTo {
		out.MovedTo = spelled[m.Region[x.To-1]][x.To-1]
	}
	return out
}

func (m *model) rows(v view) (out [workers]claim.Row) {
	for w, x := range v {
		out[w] = m.rule(x, w)
	}
	return out
}

// hides reports whether y's row hides w's claim.
func (m *model) hides(v *view, y, w int) bool {
	if y == w {
		return false
	}
	a, b := m.rule(v[y], y), m.rule(v[w], w)
	switch wo := &m.Without; {
	case wo.StartingIsQuiet && a.State == claim.Starting, wo.TopEpoch && v[y].destroyed():
		a.State = claim.Started
	case wo.OnlyNamed && a.Location.Region != b.Location.Region:
		b.MovedTo = a.Location.String()
	}
	return b.IsClaim() && a.Hides(b)
}

// shown returns the workers whose claims are shown, and whether they are contested.
func (m *model) shown(v view) (out uint8, contested bool) {
	if m.Without != (clauses{}) { // compare pairs, since only hides can leave out a clause
		run := 0
		for w := range v {
			hidden := !v[w].claims()
			for y := range v {
				hidden = hidden || m.hides(&v, y, w)
			}
			if !hidden {
				out |= 1 << w
				if v[w].State == claim.Started {
					run++
				}
			}
		}
		return out, run > 1
	}
	rows := m.rows(v)
	for _, verdict := range claim.Resolve(rows[:]) {
		if verdict.Current {
			out |= 1 << (verdict.Row.Location.Worker[1] - '0')
		}
		contested = contested || verdict.Contested
	}
	return out, contested
}

func (s *state) alive(w int) bool  { return s.Dead>>w&1 == 0 }
func (s *state) listed(w int) bool { return s.Unlisted>>w&1 == 0 }

func (s *state) row(n, w int) row {
	if k := s.Known[n][w]; k > 0 {
		return s.History[w][k-1]
	}
	return row{}
}

func (s *state) view(n int) (v view) {
	for w := range v {
		v[w] = s.row(n, w)
	}
	return v
}

// union returns what a router sees when each region has answered with all of its rows.
func (s *state) union() (v view) {
	for w := range v {
		if k := s.latest(w); k > 0 {
			v[w] = s.History[w][k-1]
		}
	}
	return v
}

// latest returns the number of the newest version of w's row that a living node has.
func (s *state) latest(w int) (k uint8) {
	for n := range workers {
		if s.alive(n) {
			k = max(k, s.Known[n][w])
		}
	}
	return k
}

// publish makes w's node write its row.
func (s *state) publish(w int, x row) {
	if s.Versions[w] == maxVersions {
		s.Over = true
		return
	}
	s.History[w][s.Versions[w]] = x
	s.Versions[w]++
	s.Known[w][w] = s.Versions[w]
	s.Unlisted &^= 1 << w
}

// compact drops versions that no node can receive any more.
func (m *model) compact(s *state) {
	if s.Used.Restore < m.May.Restore || s.Used.Host < m.May.Host {
		return
	}
	for w := range workers {
		d := s.Versions[w]
		for n := range workers {
			if s.alive(n) && m.Region[n] == m.Region[w] {
				d = min(d, s.Known[n][w])
			}
		}
		if d < 2 {
			continue
		}
		d--
		copy(s.History[w][:], s.History[w][d:s.Versions[w]])
		for i := s.Versions[w] - d; i < s.Versions[w]; i++ {
			s.History[w][i] = row{}
		}
		s.Versions[w] -= d
		for n := range workers {
			s.Known[n][w] = max(s.Known[n][w], d) - d
		}
	}
}

// caught reports whether w's node has every row that any living node of its region has.
func (m *model) caught(s *state, w int) bool {
	for y := range workers {
		for x := range workers {
			if s.alive(y) && m.Region[y] == m.Region[w] && s.Known[w][x] < s.Known[y][x] {
				return false
			}
		}
	}
	return true
}

// end returns the row that remains of a claim.
func (m *model) end(x row, why claim.EndReason) row {
	if why == claim.Destroyed && !m.Without.DestroyStays {
		return row{State: claim.Ended, Epoch: top, Why: why}
	}
	if m.Kept && why != claim.Destroyed {
		return row{State: claim.Ended, Epoch: max(x.Epoch, 1), Why: why}
	}
	return row{}
}

// say records an event if m.Tells is set.
func (m *model) say(x string, a ...any) string {
	if !m.Tells {
		return ""
	}
	return fmt.Sprintf(x, a...)
}

func (x row) String() string {
	if x.State == 0 {
		return "no row"
	}
	out := x.State.String()
	if x.Why > 0 {
		out += "(" + x.Why.String() + ")"
	}
	if x.Epoch == top {
		return out + "@top"
	}
	if out += fmt.Sprintf("@%d", x.Epoch); x.To > 0 {
		out += fmt.Sprintf(" moved_to w%d", x.To-1)
	}
	return out
}

// stop stops w's copy of the machine.
func (s *state) stop(w int) {
	s.Runs[w], s.Copy[w], s.Orders[w], s.Forgot = 0, 0, false, s.Forgot&^(1<<w)
}

// restart restarts w's node. Only the daemon still knows what the node told it.
func (m *model) restart(s *state, w int) {
	s.Unlisted |= 1 << w
	if m.Without.SaysStopping && s.Orders[w] {
		s.Forgot |= 1 << w
	}
}

// step is one possible event. must is set if it happens without an external cause.
type step func(must bool, change func(*state) string)

// next calls add for each state that can follow s. n is valid until add returns. In a quiet
// state nothing more happens by itself.
func (m *model) next(s *state, add func(label string, n *state, must bool)) {
	if s.Over {
		return
	}
	moves := false
	do := func(must bool, change func(*state) string) {
		n := &m.work
		*n = *s
		label := change(n)
		if *n == *s {
			return
		}
		m.compact(n)
		moves = moves || must
		add(label, n, must)
	}
	for w := range workers {
		if s.alive(w) {
			m.worker(s, w, do)
		}
	}
	m.abroad(s, do)
	if !moves {
		m.later(s, do)
	}
}

// later simulates what happens long after the world became quiet: dead workers are evicted,
// and then rows of ended copies are deleted.
func (m *model) later(s *state, do step) {
	rows := s.union()
	for w := range workers {
		if !s.alive(w) && (s.Evicted>>w&1 == 0 || rows[w].claims()) {
			do(true, func(n *state) string {
				n.Evicted |= 1 << w
				n.evict(m, w)
				return m.say("an operator evicts w%d, which is dead", w)
			})
			return
		}
	}
	for w := range workers {
		v := s.view(w)
		if s.alive(w) && v[w].State == claim.Ended && (!v[w].destroyed() || !v.claimed()) {
			do(true, func(n *state) string {
				n.publish(w, row{})
				for y := range workers {
					if s.alive(y) && m.Region[y] == m.Region[w] {
						n.Known[y][w] = n.Versions[w]
					}
				}
				return m.say("a day later the ended row of w%d is deleted everywhere", w)
			})
		}
	}
}

func (s *state) evict(m *model, w int) {
	if s.Versions[w] == maxVersions {
		s.Over = true
		return
	}
	for n := range workers { // the node that evicts w copies its destroy
		inherits := n != w && s.alive(n) && s.row(n, w).destroyed() && !s.row(n, n).destroyed()
		if inherits && !m.Without.Inherits {
			s.destroy(m, n)
			break
		}
	}
	s.History[w][s.Versions[w]] = row{}
	s.Versions[w]++
	if s.alive(w) {
		s.Known[w][w] = s.Versions[w]
		s.Unlisted |= 1 << w
		return
	}
	for n := range workers { // some node has it
		if s.alive(n) && m.Region[n] == m.Region[w] {
			s.Known[n][w] = s.Versions[w]
		}
	}
}

// worker adds all events that can happen at one worker.
func (m *model) worker(s *state, w int, do step) {
	m.platform(s, w, do)
	m.yield(s, w, do)
	m.daemon(s, w, do)
	m.faults(s, w, do)
	m.receive(s, w, do)
}

// copyOf returns what w's node knows of its copy.
func (m *model) copyOf(s *state, w int) claim.LocalCopy {
	return claim.LocalCopy{Listed: s.listed(w), Yields: s.Orders[w] && s.Forgot>>w&1 == 0}
}

// platform adds what platforms and operators can do at w without knowing about other
// workers.
func (m *model) platform(s *state, w int, do step) {
	wo, may, used := &m.Without, &m.May, &s.Used
	if used.Take >= may.Take && used.New >= may.New && used.Withdraw >= may.Withdraw && used.Destroy >= may.Destroy && !s.Calling {
		return
	}
	v := s.view(w)
	me, rows, mine := v[w], m.rows(v), m.copyOf(s, w)
	mine.Listed = mine.Listed || wo.TakeWhenListed
	known := rows[:]
	if wo.DestroyIsLast {
		known = nil
	}
	if destroyed := func(x row) bool { return x.destroyed() }; wo.TopEpoch && slices.ContainsFunc(v[:], destroyed) {
		mine.Listed = false // the end reason shows that it was destroyed
	}
	if epoch, ok := claim.NextEpoch(rows[:], 0); used.Take < may.Take && v != (view{}) && ok && mine.MayTakeOver(known) {
		if wo.HigherEpoch {
			epoch--
		}
		do(false, func(n *state) string {
			n.Used.Take++
			n.Copies++
			n.Copy[w] = n.Copies
			n.reborn()
			x := row{State: claim.Starting, Epoch: uint8(epoch), Copy: n.Copy[w]}
			if s.Runs[w] == 2 {
				x.State = claim.Started
			} else {
				n.Runs[w] = 1
			}
			n.publish(w, x)
			return m.say("w%d takes over: %v", w, x)
		})
	}
	if used.New < may.New && s.Runs[w] == 0 && !me.claims() && used.Destroy == 0 {
		do(false, func(n *state) string {
			n.Used.New++
			n.Copies++
			n.Copy[w], n.Runs[w] = n.Copies, 1
			n.reborn()
			x := row{State: claim.Starting, Epoch: max(me.Epoch, 1), Copy: n.Copy[w]}
			n.publish(w, x)
			return m.say("the platform starts it at w%d as if it were new: %v", w, x)
		})
	}
	if s.Runs[w] == 2 && me.claims() && used.Withdraw < may.Withdraw {
		do(false, func(n *state) string {
			n.Used.Withdraw++
			n.stop(w)
			n.Excused = true
			x := m.end(me, claim.Withdrawn)
			n.publish(w, x)
			return m.say("w%d withdraws it: %v", w, x)
		})
	}
	// A destroy is requested at any node that knows a claim, and then in each region until
	// no claim is shown.
	if used.Destroy < may.Destroy && !s.Gone && v.claimed() {
		do(false, func(n *state) string {
			n.Used.Destroy++
			n.Gone, n.Calling = true, m.Region != [workers]uint8{}
			return n.destroy(m, w)
		})
	}
	if s.Calling && me.claims() && !claim.AnyDestroy(rows[:]) {
		do(true, func(n *state) string { return n.destroy(m, w) })
	}
}

// yield stops w's copy if it is hidden.
func (m *model) yield(s *state, w int, do step) {
	if s.Orders[w] {
		do(true, func(n *state) string {
			n.Orders[w] = false
			n.stop(w)
			x := m.end(s.row(w, w), claim.Moved)
			n.publish(w, x)
			return m.say("w%d's daemon stops it: %v", w, x)
		})
		return
	}
	v := s.view(w)
	by := -1 // the worker with the highest of the rows that hide it; its node is asked
	for y := range v {
		if s.Runs[w] > 0 && v[w].claims() && m.Region[y] == m.Region[w] && m.hides(&v, y, w) && (by < 0 || v[y].Epoch > v[by].Epoch) {
			by = y
		}
	}
	if by < 0 {
		return
	}
	now, mine := s.view(by), m.copyOf(s, w) // the row of by is by's own
	now[w] = v[w]
	mine.Listed = mine.Listed || m.Without.TellWhenListed
	a, me := m.rule(v[by], by), m.rule(v[w], w)
	if m.Without.TopEpoch && v[by].destroyed() {
		a.Epoch = claim.DestroyEpoch
	}
	if a.IsDestroy() {
		if me.MayStop(a, mine, false) && (!m.Without.DestroyUnasked || s.alive(by) && s.listed(by)) {
			do(true, func(n *state) string {
				n.stop(w)
				x := m.end(v[w], claim.Moved)
				n.publish(w, x)
				return m.say("w%d stops it, as w%d destroyed it: %v", w, by, x)
			})
		}
		return
	}
	theirs := m.copyOf(s, by)
	theirs.Listed = theirs.Listed || m.Without.NoUntilListed
	theirs.Yields = theirs.Yields && !m.Without.NoWhileStopping
	own := m.rule(now[by], by)
	runs := s.alive(by) && m.hides(&now, by, w) && own.ConfirmsRunning(me, theirs)
	if !me.MayStop(a, mine, runs || m.Without.Asking) {
		return
	}
	do(true, func(n *state) string {
		n.Orders[w] = true
		if !n.alive(by) || n.Runs[by] != 2 {
			n.Bad |= 1
		} else if n.Copy[w] > n.Copy[by] && s.Runs[w] == 2 {
			n.Bad |= 2
		}
		return m.say("w%d (%v) asks w%d: yes, runs %v; it tells its daemon to stop", w, v[w], by, now[by])
	})
}

// daemon adds what w's daemon does by itself.
func (m *model) daemon(s *state, w int, do step) {
	may, used := &m.May, &s.Used
	me, runs, listed := s.row(w, w), s.Runs[w], s.listed(w)
	if runs == 1 && me.State == claim.Starting && listed {
		do(true, func(n *state) string {
			n.Runs[w] = 2
			n.Excused = n.Excused && n.Orders[w]
			x := me
			x.State = claim.Started
			n.publish(w, x)
			return m.say("w%d: it runs: %v", w, x)
		})
		if used.Fail < may.Fail {
			do(false, func(n *state) string {
				n.Used.Fail++
				n.stop(w)
				x := m.end(me, claim.Failed)
				n.publish(w, x)
				return m.say("w%d: the start fails: %v", w, x)
			})
		}
	}
	// The daemon may list its machines at any time. After a restart, the node first gets
	// its own rows back from its peers.
	list := func(n *state) string {
		switch {
		case runs == 0 && me.claims():
			x := m.end(me, claim.Withdrawn)
			n.publish(w, x)
			return m.say("w%d's daemon lists nothing: %v → %v", w, me, x)
		case runs > 0 && me.destroyed():
			n.stop(w)
			n.Unlisted &^= 1 << w
			return m.say("w%d's daemon lists it, its row says destroyed: it stops it", w)
		case runs > 0 && me.State != claim.Starting+claim.State(runs)-1:
			x := row{State: claim.Starting + claim.State(runs) - 1, Epoch: max(me.Epoch, 1), To: me.To, Copy: n.Copy[w]}
			n.publish(w, x)
			return m.say("w%d's daemon lists it: %v → %v", w, me, x)
		}
		n.Unlisted &^= 1 << w
		return m.say("w%d's daemon confirms %v", w, me)
	}
	late := !listed && s.latest(w) > s.Known[w][w] // a peer has a newer version of the node's own row
	if !late || m.Without.OwnRowsFirst {
		do(true, list)
	}
	if late && used.Alone < may.Alone { // no peer answers in time, so the node's older rows replace the newer ones
		do(false, func(n *state) string {
			n.Used.Alone++
			label := list(n)
			if n.Versions[w] == s.Versions[w] {
				n.publish(w, me)
			}
			return m.say("nobody answers w%d's node in time; %s", w, label)
		})
	}
	if runs == 2 && me.State == claim.Started && listed && used.Reboot < may.Reboot {
		do(false, func(n *state) string {
			n.Used.Reboot++
			n.Runs[w] = 1
			x := me
			x.State = claim.Starting
			n.publish(w, x)
			return m.say("w%d restarts the machine in place: %v", w, x)
		})
	}
	if runs > 0 && me.claims() && listed && used.Beat < may.Beat {
		do(false, func(n *state) string {
			n.Used.Beat++
			n.publish(w, me)
			return m.say("w%d publishes %v again", w, me)
		})
	}
}

// faults adds faults of w's database and host.
func (m *model) faults(s *state, w int, do step) {
	may, used := &m.May, &s.Used
	if used.Restore < may.Restore {
		do(false, func(n *state) string {
			n.Used.Restore++
			m.restart(n, w)
			return m.say("w%d's node restarts", w)
		})
		for k := range max(s.Known[w][w], 1) { // each older version of its own row
			for others := range uint8(2) { // rows of others: none, or their first versions
				do(false, func(n *state) string {
					n.Used.Restore++
					n.wipe(w, k, others)
					m.restart(n, w)
					return m.say("w%d's database comes back older: its own row is %v", w, n.row(w, w))
				})
			}
		}
	}
	if used.Host < may.Host {
		for k := range s.Known[w][w] {
			if x := s.History[w][k]; x.State == claim.Started && x.Copy < s.Copies+1 {
				do(false, func(n *state) string {
					n.Used.Host++
					n.wipe(w, k+1, 0)
					n.Runs[w], n.Copy[w], n.Orders[w] = 2, x.Copy, false
					n.Back = n.Back || n.Gone
					return m.say("w%d's whole host comes back: its old copy runs, its row is %v", w, x)
				})
			}
		}
	}
	if used.Die < may.Die {
		do(false, func(n *state) string {
			n.Used.Die++
			n.lose(w)
			n.Dead |= 1 << w
			n.stop(w)
			n.Excused = true
			for y := range workers {
				if n.Runs[y] == 2 && !n.Orders[y] {
					n.Excused = false
				}
			}
			return m.say("w%d's host dies", w)
		})
	}
	if used.Evict < may.Evict && s.Versions[w] > 0 {
		do(false, func(n *state) string {
			n.Used.Evict++
			n.lose(w)
			n.evict(m, w)
			return m.say("w%d is evicted though it lives", w)
		})
	}
}

// receive adds the arrival of other workers' rows at w, late and in any order.
func (m *model) receive(s *state, w int, do step) {
	for x := range workers {
		if m.Region[x] != m.Region[w] {
			continue
		}
		for k := s.Known[w][x] + 1; k <= s.Versions[x]; k++ {
			held := false
			for n := range workers {
				held = held || s.alive(n) && s.Known[n][x] == k
			}
			if !held {
				continue
			}
			do(true, func(n *state) string {
				n.Known[w][x] = k
				if w == x {
					n.Unlisted |= 1 << w
				}
				if m.caught(n, w) {
					n.Behind &^= 1 << w
				}
				return m.say("w%d receives w%d's row: %v", w, x, s.History[x][k-1])
			})
		}
	}
}

// destroy writes a destroy as w's row.
func (s *state) destroy(m *model, w int) string {
	x := m.end(s.row(w, w), claim.Destroyed)
	if m.Without.TopEpoch {
		rows := m.rows(s.view(w))
		epoch, _ := claim.NextEpoch(rows[:], 0)
		x.Epoch = uint8(epoch)
	}
	s.stop(w)
	s.publish(w, x)
	return m.say("w%d destroys it: %v", w, x)
}

// wipe restores an older state of w's database.
func (s *state) wipe(w int, own, others uint8) {
	if s.Gone {
		s.loseAt(w)
	}
	for x := range workers {
		if x != w {
			s.Known[w][x] = min(s.Known[w][x], others)
			if s.row(w, x).destroyed() && !s.Gone { // the database never had it
				s.Known[w][x] = 0
			}
		}
	}
	s.Known[w][w] = own
	s.Unlisted |= 1 << w
	s.Behind |= 1 << w
}

// reborn handles the start of an id after its destroy. A day later, when no row says
// destroyed any more, the id is a new machine.
func (s *state) reborn() {
	for w := range workers {
		if s.Versions[w] > 0 && s.History[w][s.Versions[w]-1].destroyed() {
			return
		}
	}
	if s.Gone {
		s.Gone, s.Calling, s.Excused = false, false, true
	}
}

// lose handles a destroy that only w's disk had.
func (s *state) lose(w int) {
	if s.Gone {
		s.loseAt(w)
	}
}

func (s *state) loseAt(w int) {
	for n := range workers {
		for x := range workers {
			if n != w && s.alive(n) && s.row(n, x).destroyed() {
				return
			}
		}
	}
	s.Gone, s.Excused, s.Calling = false, true, false
}

// abroad moves the machine to another region, as the platform does it.
func (m *model) abroad(s *state, do step) {
	for w := range workers {
		if !s.alive(w) {
			continue
		}
		me := s.row(w, w)
		for y := range workers {
			if m.Region[y] == m.Region[w] || !s.alive(y) {
				continue
			}
			from := m.rows(s.view(w))
			if s.Used.Move < m.May.Move && s.Runs[w] == 2 && me.State == claim.Started && me.To == 0 && m.copyOf(s, w).MayTakeOver(from[:]) {
				do(false, func(n *state) string {
					n.Used.Move++
					x := me
					x.To = uint8(y + 1)
					n.publish(w, x)
					return m.say("w%d is to move: %v", w, x)
				})
			}
			if int(me.To) == y+1 && me.claims() {
				m.arrive(s, w, y, do)
			}
		}
	}
}

// arrive makes y take over from w, whose row names it, and then stops w's copy.
func (m *model) arrive(s *state, w, y int, do step) {
	me, to, from := s.row(w, w), m.rows(s.view(y)), m.rows(s.view(w))
	epoch, ok := claim.NextEpoch(to[:], uint64(me.Epoch))
	if s.Runs[y] == 0 && ok && m.copyOf(s, y).MayTakeOver(to[:]) && !claim.AnyDestroy(from[:]) && s.Runs[w] == 2 && s.Used.Take < m.May.Take {
		do(false, func(n *state) string {
			n.Used.Take++
			n.Copies++
			n.Copy[y], n.Runs[y] = n.Copies, 1
			x := row{State: claim.Starting, Epoch: uint8(epoch), Copy: n.Copy[y]}
			n.publish(y, x)
			return m.say("w%d takes over, above epoch %d: %v", y, me.Epoch, x)
		})
	}
	if t := s.row(y, y); !m.Absent && s.Runs[w] == 2 && t.State == claim.Started && t.Epoch > me.Epoch && s.listed(y) && s.listed(w) && !s.Orders[y] {
		do(true, func(n *state) string {
			if n.Runs[y] != 2 {
				n.Bad |= 1
			}
			n.stop(w)
			x := m.end(me, claim.Moved)
			n.publish(w, x)
			return m.say("the platform sees w%d run, and ends the copy of w%d: %v", y, w, x)
		})
	}
}
