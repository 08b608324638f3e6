package worker

import (
	"slices"

	"google.golang.org/protobuf/proto"
)

// The size of one Publish, below the node's limits. A machine has two rows.
const (
	batchMachines = 500
	batchBytes    = 512 << 10
)

// maxOvertaking limits the changes that go before the backlog together. It leaves room in a part, so
// that a steady flow of changes cannot keep older ones from being written.
const maxOvertaking = batchMachines / 2

// backlog has the writes that the daemon has decided on, and has not sent yet. The loop sends them in parts,
// and handles events in between. A write that takes traffic away goes first, and so does a small
// change. So neither waits for a long list.
type backlog struct {
	writes   []write         // the next one first
	ends     map[string]bool // the ids of the withdrawals among them
	outdated bool            // results of checks may have changed entries since the last call of queue
}

// write publishes an entry, or withdraws a machine. It publishes the row that the entry has by then. So a
// replacement that changes while it waits stays ahead of the end of the old machine.
type write struct {
	id    string
	entry *entry // nil for a withdrawal
}

// isDue reports whether a write publishes an entry that still waits for that.
func (w write) isDue() bool { return w.entry != nil && w.entry.queued != nil }

// queue adds the rows that differ, and the machines that have ended, to the backlog.
func (h *host) queue(changed []*entry) {
	h.backlog.outdated = false
	var losses []write
	others := make([]write, 0, len(changed))
	for _, e := range changed {
		e.queued = e.want
		w := write{id: e.id, entry: e}
		if losesTraffic(e, h.rows[e.id]) {
			losses = append(losses, w)
		} else {
			others = append(others, w)
		}
		if h.isSettled(e) {
			delete(h.unsettled, e.id)
		}
	}
	for _, id := range h.toWithdraw() {
		h.backlog.ends[id] = true
		losses = append(losses, write{id: id})
	}
	if len(losses)+len(others) == 0 {
		return
	}
	older := slices.DeleteFunc(h.backlog.writes, func(w write) bool { return w.entry != nil && !w.isDue() })
	if len(others) <= maxOvertaking {
		others = append(others, older...)
	} else {
		others = appendMissing(older, others)
	}
	h.backlog.writes = h.withLossesFirst(losses, others)
}

// appendMissing appends the writes whose entries are not in the list yet.
func appendMissing(list, writes []write) []write {
	has := make(map[*entry]bool, len(list))
	for _, w := range list {
		has[w.entry] = true
	}
	return append(list, slices.DeleteFunc(writes, func(w write) bool { return has[w.entry] })...)
}

// toWithdraw returns the sorted ids of the machines that have ended, and are not in the backlog.
func (h *host) toWithdraw() (ids []string) {
	for id := range h.ending {
		if !h.backlog.ends[id] {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// withLossesFirst puts the writes that take traffic away before the others. Each brings along a waiting
// replacement of its app, so that an app which replaces its machines keeps their number.
func (h *host) withLossesFirst(losses, others []write) []write {
	if len(losses) == 0 {
		return others
	}
	needed := map[string]int{}
	for _, w := range losses {
		needed[h.rows[w.id].GetApp()]++
	}
	replacements := map[string][]write{}
	others = slices.DeleteFunc(others, func(w write) bool {
		if !w.isDue() {
			return false
		}
		app := w.entry.want.App
		taken := len(replacements[app]) < needed[app] && h.replaces(w.entry)
		if taken {
			replacements[app] = append(replacements[app], w)
		}
		return taken
	})
	var first []write
	for _, w := range losses {
		if app := h.rows[w.id].GetApp(); len(replacements[app]) > 0 {
			first = append(first, replacements[app][0])
			replacements[app] = replacements[app][1:]
		}
		first = append(first, w)
	}
	return append(first, others...)
}

// replaces reports whether publishing an entry gives its app a new socket that takes traffic.
func (h *host) replaces(e *entry) bool {
	if traffic(e.want) < fullTraffic {
		return false
	}
	row := h.rows[e.id]
	return row == nil || traffic(row) < fullTraffic || row.App != e.want.App || !sameSockets(row, e.want)
}

// nextPart takes the first writes from the backlog: one Publish, and up to maxEnds withdrawals that
// must follow it.
func (h *host) nextPart(maxEnds int) (publish []*entry, withdraw []string) {
	b := &h.backlog
	for size := 0; len(b.writes) > 0 && len(publish) < batchMachines && size < batchBytes && len(withdraw) < maxEnds; {
		w := b.writes[0]
		b.writes = b.writes[1:]
		switch {
		case w.isDue():
			w.entry.queued = nil
			publish = append(publish, w.entry)
			size += proto.Size(w.entry.want)
		case w.entry == nil:
			delete(b.ends, w.id)
			if h.ending[w.id] {
				withdraw = append(withdraw, w.id)
			}
		}
	}
	if len(b.writes) == 0 {
		b.writes = nil
	}
	return publish, withdraw
}

// clearBacklog forgets all decisions. The caller makes the loop visit every entry.
func (h *host) clearBacklog() {
	for _, w := range h.backlog.writes {
		if w.entry != nil {
			w.entry.queued = nil
		}
	}
	h.backlog = backlog{ends: map[string]bool{}}
}

// hasBacklog reports whether writes may remain. A refusal adds a withdrawal that is not queued yet.
func (h *host) hasBacklog() bool {
	return len(h.backlog.writes)+len(h.ending) > 0 || h.backlog.outdated
}
