package machineindex

import (
	"cmp"
	"maps"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Drains are the drains and undrains that a node has accepted while it could not write. They override
// the rows of its worker. The zero value overrides nothing. A value is never modified. Its JSON is
// stored, and sent to peers.
type Drains struct {
	Worker   string                   `json:"worker,omitempty"`   // the worker's state; empty if its row applies
	Machines map[fleet.MachineID]bool `json:"machines,omitempty"` // whether each is drained
}

// IsEmpty reports whether d overrides nothing.
func (d Drains) IsEmpty() bool { return d.Worker == "" && len(d.Machines) == 0 }

// Equal reports whether both have the same overrides.
func (d Drains) Equal(other Drains) bool {
	return d.Worker == other.Worker && maps.Equal(d.Machines, other.Machines)
}

// With returns d with later overrides.
func (d Drains) With(later Drains) Drains {
	out := Drains{Worker: cmp.Or(later.Worker, d.Worker), Machines: map[fleet.MachineID]bool{}}
	maps.Copy(out.Machines, d.Machines)
	maps.Copy(out.Machines, later.Machines)
	return out
}

// IsDraining reports whether the worker is draining, given what its row says.
func (d Drains) IsDraining(inRow bool) bool {
	if d.Worker == "" {
		return inRow
	}
	return d.Worker == table.WorkerDraining
}

// Metadata returns the metadata that a machine of the worker will have once d is written.
func (d Drains) Metadata(m table.Machine) string {
	drained, ok := d.Machines[m.ID]
	if !ok {
		return m.Metadata
	}
	metadata, err := trait.Edit(m.Metadata, func(t *trait.Traits) { t.Drained = drained })
	if err != nil { // the machine was published again, with metadata that cannot hold traits
		return m.Metadata
	}
	return metadata
}
