package watch

import (
	"encoding/json"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
)

// Drains returns the drains that a worker's node has not been able to write.
func (x *index) Drains(w fleet.Worker) machineindex.Drains {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.drains[w]
}

// SetDrains sets the drains that a worker's node has not been able to write.
func (h *Hub) SetDrains(w fleet.Worker, d machineindex.Drains) {
	h.update(func(wake wakeups) {
		if was := h.drains[w]; !was.Equal(d) {
			h.suspectsSum += hashDrains(w, d) - hashDrains(w, was)
			if h.drains == nil {
				h.drains = map[fleet.Worker]machineindex.Drains{}
			}
			h.drains[w] = d
			if d.IsEmpty() {
				delete(h.drains, w)
			}
			h.queueWorker(w, wake)
		}
	})
}

func hashDrains(w fleet.Worker, d machineindex.Drains) uint64 {
	if d.IsEmpty() {
		return 0
	}
	text, _ := json.Marshal(d) // it has only strings and booleans, and keys are sorted
	return xxh3.Hash(append(text, w...))
}
