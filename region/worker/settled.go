package worker

import "maps"

// An entry is settled if the node or the backlog has its row, and only its source or the node can change it.
// The loop visits only the others, because a cluster has thousands of entries, and few of them change.

// put adds or replaces an entry. Call it also after changing an entry, so that the loop visits it.
func (h *host) put(e *entry) {
	if old := h.entries[e.id]; old != nil {
		old.source.entries--
		if old != e {
			old.queued = nil
		}
	}
	e.source.entries++
	h.entries[e.id] = e
	h.unsettled[e.id] = e
}

func (h *host) remove(e *entry) {
	e.source.entries--
	e.queued = nil
	delete(h.entries, e.id)
	delete(h.unsettled, e.id)
}

func (h *host) unsettleAll() { maps.Copy(h.unsettled, h.entries) }

func (h *host) isSettled(e *entry) bool {
	confirmed := e.described && !e.isUnconfirmed() && e.doubt == nil && !e.overdue
	uncontested := e.refusal == nil && e.lost == nil && e.reserved.IsZero()
	hasTasks := e.probe != probe{} || e.watchedLife() != life{}
	return confirmed && uncontested && !hasTasks && (h.rows[e.id] == e.want || e.queued == e.want)
}
