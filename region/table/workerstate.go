package table

import (
	"encoding/json"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
)

// A node stores some state of its worker under the key "firebreak" of the column capacity, so that a node
// of any release passes it on.

// RestoreState is what nodes must know of a worker after its region was restored from a checkpoint.
type RestoreState struct {
	// SeenAt is the time of the latest restore that the worker's node knows of, in Unix milliseconds. The
	// node writes it once its rows that came from that restore have the trait Restored.
	SeenAt int64 `json:"restore_seen"`
	// HasDaemon says that a daemon owns the worker's machines without the traits Source and Fixed. Nodes
	// only read it, for stored rows that have no trait Boot to tell that.
	HasDaemon bool `json:"daemon"`
}

// RestoreState returns the worker's state. It is zero for most workers.
func (w Worker) RestoreState() (s RestoreState) {
	if strings.Contains(w.Capacity, `"restore_seen"`) {
		_ = json.Unmarshal(objectOf(w.Capacity)[trait.Key], &s) // a user's value counts as none
	}
	return s
}

// SetRestoreState stores the worker's state. The other keys of its capacity stay.
func (w *Worker) SetRestoreState(s RestoreState) {
	if s != w.RestoreState() {
		w.setState(s)
	}
}

// Goodbye says that a worker's host shuts down in an orderly way. The zero value means none.
type Goodbye struct {
	Start uint64 `json:"start"` // the boot of the node's incarnation that has said it
	At    int64  `json:"at"`    // Unix milliseconds
}

type goodbyeState struct {
	Goodbye Goodbye `json:"goodbye,omitzero"`
}

// Goodbye returns the worker's goodbye.
func (w Worker) Goodbye() Goodbye {
	var s goodbyeState
	if strings.Contains(w.Capacity, `"goodbye"`) {
		_ = json.Unmarshal(objectOf(w.Capacity)[trait.Key], &s) // a user's value counts as none
	}
	return s.Goodbye
}

// SetGoodbye stores or erases the worker's goodbye. The other keys of its capacity stay.
func (w *Worker) SetGoodbye(g Goodbye) {
	if g != w.Goodbye() {
		w.setState(goodbyeState{g}, "goodbye")
	}
}

// setState removes some keys from the node's state, and then adds the fields of a struct.
func (w *Worker) setState(v any, remove ...string) {
	fields := objectOf(w.Capacity)
	state := objectOf(string(fields[trait.Key]))
	for _, key := range remove {
		delete(state, key)
	}
	added, _ := json.Marshal(v)       // booleans and numbers always encode,
	_ = json.Unmarshal(added, &state) // and so does JSON that was just parsed
	fields[trait.Key], _ = json.Marshal(state)
	if len(state) == 0 {
		delete(fields, trait.Key)
	}
	text, _ := json.Marshal(fields)
	w.Capacity = string(text)
}

// objectOf returns the fields of a JSON object. Any other text has none.
func objectOf(text string) (fields map[string]json.RawMessage) {
	if json.Unmarshal([]byte(text), &fields) != nil || fields == nil {
		return map[string]json.RawMessage{}
	}
	return fields
}

// SetCapacity replaces the capacity. The node's state stays.
func (w *Worker) SetCapacity(capacity string) {
	r, isReplica := w.Replica()
	restore := w.RestoreState()
	goodbye := w.Goodbye()
	w.Capacity = capacity
	if isReplica {
		w.SetReplica(r)
	}
	w.SetRestoreState(restore)
	w.SetGoodbye(goodbye)
}
