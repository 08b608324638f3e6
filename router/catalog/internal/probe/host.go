package probe

import (
	"container/heap"
	"net/netip"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
)

// minFailures is how many probes of a host must fail in a row. They try different ports, because a
// firewall may close some.
const minFailures = 3

// hostKey includes the region, so that no region's rows change the findings about another's.
type hostKey struct {
	region  string
	address netip.Addr
}

// host is an IP address with unconfirmed machines.
type host struct {
	hostKey
	machines  []*machine
	turn      int      // counts the probes that went round the machines
	likeliest *machine // the one that answered last, or else one with a route; may be nil

	queue *queue
	index int // in the queue
	due   time.Duration

	answeredAt   time.Duration
	failures     int           // of probes that began since then
	failingSince time.Duration // when the first of them began
	retried      bool          // the last probe since a failure went to likeliest
	unreachable  time.Duration // as in evidence.Evidence
}

func (p *Prober) joinHost(m *machine, t Target) {
	key := hostKey{t.Region, t.Address}
	h := p.hosts[key]
	if h == nil {
		h = &host{hostKey: key, queue: &p.away, due: p.batchAt}
		if t.AtHome {
			h.queue = &p.home
		}
		p.hosts[key] = h
		heap.Push(h.queue, h)
	}
	m.host = h
	m.index = len(h.machines)
	h.machines = append(h.machines, m)
	if t.Routed && h.likeliest == nil {
		h.likeliest = m
	}
}

func (p *Prober) leaveHost(m *machine) {
	h := m.host
	if h == nil {
		return
	}
	last := h.machines[len(h.machines)-1]
	last.index = m.index
	h.machines[m.index] = last
	h.machines = h.machines[:len(h.machines)-1]
	m.host = nil
	if h.likeliest == m {
		h.likeliest = nil
	}
	if len(h.machines) == 0 {
		heap.Remove(h.queue, h.index)
		delete(p.hosts, h.hostKey)
	}
}

// try returns the host's next probe, and sets when the one after it is due.
func (h *host) try(now time.Duration) Attempt {
	h.due = now + patience.Probe
	if h.failures < minFailures {
		h.due = now + patience.Probe/time.Duration(len(h.machines)) + 1
	}
	m := h.likeliest
	h.retried = h.failures > 0 && m != nil && !h.retried
	if !h.retried {
		m = h.machines[h.turn%len(h.machines)]
		h.turn++
	}
	socket := netip.AddrPortFrom(h.address, m.nextPort())
	return Attempt{Address: socket.String(), began: now, socket: socket, region: h.region, machine: m}
}

func (p *Prober) hostAnswered(a Attempt, now time.Duration) {
	h := a.machine.host
	h.answeredAt = now
	h.failures = 0
	h.likeliest = a.machine
	p.setUnreachable(h, 0)
}

func (p *Prober) hostFailed(a Attempt, now time.Duration) {
	h := a.machine.host
	if a.began < h.answeredAt {
		return
	}
	h.failures++
	if h.failures == 1 {
		h.failingSince = a.began
	}
	if h.failures < minFailures {
		h.due = 0 // a long queue must not delay the answer
		heap.Fix(h.queue, h.index)
		return
	}
	p.setUnreachable(h, max(h.unreachable, p.witnesses.overlap(h.failingSince, now)))
}

// setUnreachable judges the host's machines again, unless that cannot change a finding.
func (p *Prober) setUnreachable(h *host, d time.Duration) {
	before := evidence.Judge(evidence.Evidence{ShortLived: true, Unreachable: h.unreachable})
	h.unreachable = d
	if evidence.Judge(evidence.Evidence{ShortLived: true, Unreachable: d}) == before {
		return
	}
	for _, m := range slices.Clone(h.machines) { // a dead one leaves
		p.judge(m)
	}
}

// queue is a heap of hosts, the first that is due on top.
type queue []*host

func (q *queue) Len() int           { return len(*q) }
func (q *queue) Less(i, j int) bool { return (*q)[i].due < (*q)[j].due }

func (q *queue) Swap(i, j int) {
	hosts := *q
	hosts[i], hosts[j] = hosts[j], hosts[i]
	hosts[i].index = i
	hosts[j].index = j
}

func (q *queue) Push(x any) {
	h := x.(*host)
	h.index = len(*q)
	*q = append(*q, h)
}

func (q *queue) Pop() any {
	last := len(*q) - 1
	h := (*q)[last]
	(*q)[last] = nil
	*q = (*q)[:last]
	return h
}

func (q *queue) dueAt() time.Duration {
	if len(*q) == 0 {
		return Never
	}
	return (*q)[0].due
}

// try appends the probes that are due, until the batch has limit of them.
func (q *queue) try(batch []Attempt, limit int, now time.Duration) []Attempt {
	for len(batch) < limit && q.dueAt() <= now {
		batch = append(batch, (*q)[0].try(now))
		heap.Fix(q, 0)
	}
	return batch
}
