package table

import (
	"encoding/json"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
)

// Replica is the state of a worker whose source is shared with others. It is stored under the key
// "firebreak" of the column capacity, so that a node of any release passes it on.
type Replica struct {
	Current bool  `json:"current"` // its daemon and source answer, and the last list is written
	Term    int64 `json:"term"`    // readers get the copies of the worker with the highest term, then name
}

// Replica returns the worker's state as a replica, if it has ever been one.
func (w Worker) Replica() (r Replica, ok bool) {
	if !strings.Contains(w.Capacity, `"term"`) {
		return Replica{}, false
	}
	r.Term = -1
	if json.Unmarshal(objectOf(w.Capacity)[trait.Key], &r) != nil || r.Term < 0 {
		return Replica{}, false
	}
	return r, true
}

// SetReplica stores the worker's state as a replica. The other keys of its capacity stay.
func (w *Worker) SetReplica(r Replica) { w.setState(r) }
