package gossip

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

const (
	duplicateMemory = time.Minute // a supervisor starts a refused process again within this time
	maxDuplicates   = 4
)

// Duplicate is a name that two running processes have claimed. Its addresses are those that their
// packets came from, because a copy of a disk may advertise the address of the original.
type Duplicate struct {
	Node            record.Node
	Holder, Refused string // host:port

	at time.Time
}

// duplicates remembers the latest refusals for a name in use. The zero value is ready. Safe for
// concurrent use.
type duplicates struct {
	mu  sync.Mutex
	all []Duplicate // one for each name, the oldest first
}

// refuse records a duplicate, and returns the error for the refused process.
func (d *duplicates) refuse(node record.Node, holder, refused string) error {
	if holder == refused { // one process, whose incarnation changed during the handshake
		return &RefusedError{Code: closeExtra, Reason: "the hello is outdated: dial again"}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all = slices.DeleteFunc(d.all, func(old Duplicate) bool { return old.Node == node })
	d.all = append(d.all, Duplicate{node, holder, refused, time.Now()})
	d.all = d.all[max(0, len(d.all)-maxDuplicates):]
	return &RefusedError{Code: closeDuplicate, Reason: fmt.Sprintf("node name %s is in use by %s, so %s cannot have it", node, holder, refused)}
}

// Duplicates returns the names for which this node has refused a second process in the last minute.
func (m *Mesh) Duplicates() []Duplicate {
	d := &m.connector.duplicates
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(d.all), func(one Duplicate) bool { return time.Since(one.at) > duplicateMemory })
}
