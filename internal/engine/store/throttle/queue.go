package throttle

import (
	"cmp"
	"slices"
	"time"
)

// Burst is the cost that a node may write at once after a pause.
const Burst = 2 * time.Second

// maxTickets bounds a queue.
const maxTickets = 1000

// Queue decides when rewrites may commit. Each second pays for one second of their costs.
//
// Half of the time pays for the oldest ticket, so that none waits forever. The other half pays for
// the lightest, so that other clients pass a loop. A write may commit as soon as payment for its
// ticket begins. So a single large write never waits on a calm node.
//
// The zero value is ready. It has no clock. Not safe for concurrent use.
type Queue struct {
	tickets []*Ticket     // not fully paid, the oldest first
	used    time.Duration // of the burst; all of it while there are tickets
	now     time.Time
	busy    time.Time // the last time at which there were tickets
}

// Ticket is the place of one write in a queue.
type Ticket struct {
	unpaid  time.Duration
	repeats int
	urgent  bool
	ready   chan struct{} // closed when the write may commit
}

// Ready reports whether the write may commit.
func (t *Ticket) Ready() bool {
	select {
	case <-t.ready:
		return true
	default:
		return false
	}
}

func (t *Ticket) release() {
	if !t.Ready() {
		close(t.ready)
	}
}

func (t *Ticket) weight() time.Duration { return t.unpaid * time.Duration(t.repeats) }

// Enter adds a write, at the time of the last Advance. Repeats is the highest [Recent.Count] of its
// rows. The result is nil if the write may commit at once.
func (q *Queue) Enter(cost time.Duration, repeats int) *Ticket { return q.add(cost, repeats, false) }

// EnterUrgent is Enter for an urgent write, which waits only behind a burst of other urgent writes.
func (q *Queue) EnterUrgent(cost time.Duration, repeats int) *Ticket {
	if q.urgentCost() < Burst {
		q.Charge(cost, repeats)
		return nil
	}
	return q.add(cost, repeats, true)
}

func (q *Queue) add(cost time.Duration, repeats int, urgent bool) *Ticket {
	covered := min(cost, q.Spare())
	q.used += covered
	if cost == covered {
		return nil
	}
	t := &Ticket{unpaid: cost - covered, repeats: repeats, urgent: urgent, ready: make(chan struct{})}
	q.tickets = append(q.tickets, t)
	q.releaseFirst()
	if t.Ready() {
		return nil
	}
	return t
}

// Charge adds the cost of a write that does not wait. Such costs are dropped beyond maxCredit, or
// later writes would wait for bytes that were sent long ago.
func (q *Queue) Charge(cost time.Duration, repeats int) {
	if q.urgentCost() >= maxCredit {
		return
	}
	if len(q.tickets) >= maxTickets/4 { // leaves room for writes that wait
		if i := slices.IndexFunc(q.tickets, func(t *Ticket) bool { return t.urgent }); i >= 0 {
			q.tickets[i].unpaid += cost
			return
		}
	}
	if t := q.add(cost, repeats, true); t != nil {
		t.release()
	}
}

func (q *Queue) urgentCost() (sum time.Duration) {
	for _, t := range q.tickets {
		if t.urgent {
			sum += t.unpaid
		}
	}
	return sum
}

// HasRoom reports whether a new ticket may stay. Much heavier tickets do not count against it, so
// a loop cannot take the room of other clients. Limit is for the cost of the others that wait.
func (q *Queue) HasRoom(t *Ticket, limit time.Duration) bool {
	var count int
	var cost time.Duration
	for _, other := range q.tickets {
		if other != t && other.weight() <= 2*t.weight() && !other.Ready() {
			count++
			cost += other.unpaid
		}
	}
	return len(q.tickets) <= maxTickets && count < maxTickets/2 && cost < limit
}

// Leave removes the ticket of a write that will not commit.
func (q *Queue) Leave(t *Ticket) {
	t.unpaid = 0
	q.removePaid()
}

// Advance pays for tickets with the time that has passed.
func (q *Queue) Advance(now time.Time) {
	for len(q.tickets) > 0 && now.After(q.now) {
		step := min(q.Next(), now.Sub(q.now))
		q.lightest().unpaid -= step / 2
		q.tickets[0].unpaid -= step - step/2
		q.now = q.now.Add(step)
		q.busy = q.now
		q.removePaid()
	}
	if now.After(q.now) {
		q.used -= min(q.used, now.Sub(q.now))
		q.now = now
	}
}

// Next returns how long it takes until the next ticket is paid, or zero if there is none.
func (q *Queue) Next() time.Duration {
	if len(q.tickets) == 0 {
		return 0
	}
	oldest := q.tickets[0]
	if lightest := q.lightest(); lightest != oldest {
		return 2 * min(oldest.unpaid, lightest.unpaid)
	}
	return oldest.unpaid
}

// Spare returns what is left of the burst.
func (q *Queue) Spare() time.Duration { return Burst - q.used }

// LastBusy returns the last time at which the node was over its limit.
func (q *Queue) LastBusy() time.Time { return q.busy }

func (q *Queue) removePaid() {
	q.tickets = slices.DeleteFunc(q.tickets, func(t *Ticket) bool { return t.unpaid <= 0 })
	q.releaseFirst()
}

func (q *Queue) releaseFirst() {
	if len(q.tickets) > 0 {
		q.tickets[0].release()
		q.lightest().release()
	}
}

func (q *Queue) lightest() *Ticket {
	return slices.MinFunc(q.tickets, func(a, b *Ticket) int { return cmp.Compare(a.weight(), b.weight()) })
}
