package watch

import (
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
)

// KeysOfApps returns the keys that the rows of some apps had at a position of the store. It returns
// false if there are more than limit, or if the index is not loaded.
func (h *Hub) KeysOfApps(apps []fleet.App, limit int) (keys []machineindex.Key, at store.Position, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	rows := 0
	for _, app := range apps {
		rows += h.machineIndex.AppRows(app)
	}
	if rows > limit || h.position.Node == "" {
		return nil, at, false
	}
	for _, app := range apps {
		keys = append(keys, h.machineIndex.AppKeys(app)...)
		keys = append(keys, h.machineIndex.CopyKeys(app)...)
	}
	return keys, h.position, true
}
