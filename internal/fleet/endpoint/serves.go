package endpoint

import (
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Serves reports whether a machine takes traffic, so that it can replace another. m may be nil.
func Serves(m *regionv1.Machine) bool {
	if !m.GetRoutable() || m.GetSuspect() {
		return false
	}
	weight, _ := trait.Traffic(m.GetMetadata())
	return weight > 0
}

// ServingFirst moves the events of serving machines to the front, and otherwise keeps the order.
// A proxy may act after any event, so a replacement must arrive before the old machine is withdrawn.
func ServingFirst[Event any](events []Event, serves func(Event) bool) {
	if len(events) < 2 {
		return
	}
	var others []Event
	serving := events[:0]
	for _, e := range events {
		if serves(e) {
			serving = append(serving, e)
		} else {
			others = append(others, e)
		}
	}
	copy(events[len(serving):], others)
}
