package worker

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
)

// doubt is a time in which a machine's source cannot confirm it. The machine keeps its own check,
// but only evidence against it counts.
type doubt struct {
	since      time.Time
	portClosed bool
}

// isUnconfirmed reports whether the source of a machine cannot say that it runs.
func (e *entry) isUnconfirmed() bool {
	return e.missing || e.kept && !e.described || e.source.Verify && (e.kept || e.source.err != nil)
}

// watchedDoubt returns the doubt during which the machine's ports must be tried, or nil.
func (e *entry) watchedDoubt() *doubt {
	if e.want.GetState() != started && e.given.State != Terminating {
		return nil
	}
	return e.doubt
}

// weighDoubts notes which machines are unconfirmed, lowers the rank of those that have been so for
// long, and ends those whose address may belong to another machine.
func (h *host) weighDoubts(now time.Time) {
	var doubted []*entry
	for _, e := range h.unsettled {
		if !e.isUnconfirmed() {
			e.endDoubt()
			continue
		}
		if e.doubt == nil {
			e.doubt = &doubt{since: now}
		}
		doubted = append(doubted, e)
	}
	if len(doubted) == 0 {
		return
	}
	arrivals := h.arrivals()
	for _, e := range doubted {
		switch finding := e.finding(arrivals, now); {
		case finding.Verdict() == evidence.Gone:
			h.disprove(e, now)
		case finding == evidence.Silent && !e.overdue:
			e.overdue = true
			e.rebuild()
		}
	}
}

// finding judges what the daemon knows about an unconfirmed machine. arrivals is the result of that method.
func (e *entry) finding(arrivals map[evidence.Socket]uint64, now time.Time) evidence.Finding {
	isTaken := func(s evidence.Socket) bool { return arrivals[s] > e.confirmed }
	return evidence.Judge(evidence.Evidence{
		Silence: evidence.SilenceOf(now.Sub(e.doubt.since)), PortClosed: e.doubt.portClosed,
		Terminating: e.given.State == Terminating, KeepsPort: e.source.Shared,
		Taken: slices.ContainsFunc(evidence.SocketsOf(e.want), isTaken),
	})
}

// endDoubt gives a machine its rank back, once its source has described it.
func (e *entry) endDoubt() {
	if e.described && (e.doubt != nil || e.overdue) {
		e.doubt, e.overdue = nil, false
		e.rebuild()
	}
}

// arrivals returns for each socket the number of the list with which a confirmed machine last took it.
// Machines that have shared a socket all along are virtual hosts, and do not displace each other.
func (h *host) arrivals() map[evidence.Socket]uint64 {
	out := map[evidence.Socket]uint64{}
	for _, e := range h.entries {
		if e.described && e.doubt == nil {
			for _, s := range evidence.SocketsOf(e.want) {
				out[s] = max(out[s], e.arrived)
			}
		}
	}
	return out
}

// disprove ends a machine until its source lists it again. The source's last list is out of date.
func (h *host) disprove(e *entry, now time.Time) {
	h.drop(e, now)
	if !e.kept || !e.source.Shared { // else the list cannot bring it back, and the replica stays current
		e.source.disproved[e.id] = true
	}
}

// listLag is how long a source may still list a machine that has ended. The source of service files
// does so for a moment after it has noticed a removal, which after a hang is much later.
const listLag = time.Second

// distrustLists keeps the machines that the node has withdrawn from returning with an outdated list.
func (h *host) distrustLists(now time.Time) { h.staleUntil = now.Add(listLag) }

// trustListsAgain reports whether that time has just ended, so that the sources must be listed again.
func (h *host) trustListsAgain(now time.Time) bool {
	if h.staleUntil.IsZero() || now.Before(h.staleUntil) {
		return false
	}
	h.staleUntil = time.Time{}
	return true
}
