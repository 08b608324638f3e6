// Package machine validates machines that a worker's daemon publishes and converts them
// to rows, and converts rows to the machines that readers see. Input that violates a
// limit is refused with an error that names the limit; it is never corrected. A stored
// row with unknown values is shown as a claim that gets no traffic.
//
// This package is not a supported API: any release may change it.
package machine

import (
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/jsoncolumn"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/table"
)

// NotOwnerError refuses a row of another worker.
type NotOwnerError struct {
	ID    fleet.MachineID
	Owner fleet.Worker // worker named in the row
	Self  fleet.Worker // worker of this node
}

func (e *NotOwnerError) Error() string {
	return fmt.Sprintf("machine %q belongs to worker %q, but this node is %q and can write only its own machines", e.ID, e.Owner, e.Self)
}

// Input is a validated machine as the daemon described it. The fields that the node
// sets (epoch, moved_to) are empty.
type Input struct {
	Machine  table.Machine
	Health   claim.Health // 0 leaves the health row unchanged
	Existing bool         // in a take-over with only an id: use the existing row of this worker
}

// Check validates a machine that the daemon of worker self publishes. An error names
// the violated limit or rule; for a machine of another worker it is a *NotOwnerError.
func Check(self fleet.Worker, p *regionv1.Machine) (Input, error) {
	id := fleet.MachineID(p.GetId())
	if err := id.Check(); err != nil {
		return Input{}, err
	}
	if w := fleet.Worker(p.GetWorker()); w != "" && w != self {
		return Input{}, &NotOwnerError{ID: id, Owner: w, Self: self}
	}
	in := Input{Machine: table.Machine{
		Worker: self, ID: id, App: fleet.App(p.GetApp()),
		Image: p.GetImage(), Resources: p.GetResources(), Metadata: p.GetMetadata(),
	}}
	if err := in.checkFields(p); err != nil {
		return Input{}, fmt.Errorf("machine %q: %w", id, err)
	}
	return in, nil
}

func (in *Input) checkFields(p *regionv1.Machine) error {
	m := &in.Machine
	if err := m.App.Check(); err != nil {
		return err
	}
	if p.GetEpoch() != 0 || p.GetMovedTo() != "" || p.GetWhy() != regionv1.EndWhy_END_WHY_UNSPECIFIED {
		return fmt.Errorf("the fields 'epoch', 'moved_to' and 'why' are set by the node: omit them")
	}
	var err error
	if m.State, err = CheckState(p.GetState()); err != nil {
		return err
	}
	if in.Health, err = checkHealthStatus(p.GetHealth()); err != nil {
		return err
	}
	if m.Services, err = checkServices(p.GetServices()); err != nil {
		return err
	}
	if m.Addresses, err = CheckAddresses(p.GetAddresses()); err != nil {
		return err
	}
	if n := len(m.Metadata); n > fleet.MaxMetadata {
		return fmt.Errorf("metadata of %d bytes is over the limit of %d", n, fleet.MaxMetadata)
	}
	if err := jsoncolumn.Check("metadata", m.Metadata); err != nil {
		return err
	}
	if _, err := trait.Parse(m.Metadata); err != nil {
		return err
	}
	if err := jsoncolumn.Check("resources", m.Resources); err != nil {
		return err
	}
	return checkSize(*m)
}

// Size returns an upper limit for the bytes of the row as a record, including the
// fields that the node sets.
func (in Input) Size() int { return recordSize(in.Machine) }

// nodeColumnsSize is the largest size of the columns that the node sets (epoch, grant,
// why, moved_to), including the id and length of each column.
const nodeColumnsSize = 4*(8+1+8) + fleet.MaxRegionName + 1 + fleet.MaxNodeName

func recordSize(m table.Machine) int {
	r, err := machineTable.Record(m.Row(), "")
	if err != nil {
		return 0 // cannot happen: the key is text
	}
	return len(r.Key) + len(r.Cells) + nodeColumnsSize
}

// checkSize returns an error if the row exceeds record.MaxRow.
func checkSize(m table.Machine) error {
	if n := recordSize(m); n > record.MaxRow {
		return fmt.Errorf("row of %d bytes is over the limit of %d", n, record.MaxRow)
	}
	return nil
}

var machineTable = table.All()[0]

// CheckState validates the state of a machine to publish.
func CheckState(s regionv1.MachineState) (claim.State, error) {
	switch s {
	case regionv1.MachineState_MACHINE_STATE_STARTING:
		return claim.Starting, nil
	case regionv1.MachineState_MACHINE_STATE_STARTED:
		return claim.Started, nil
	case regionv1.MachineState_MACHINE_STATE_STOPPING:
		return claim.Stopping, nil
	case regionv1.MachineState_MACHINE_STATE_UNSPECIFIED:
		return 0, fmt.Errorf("state is missing: want starting, started or stopping")
	case regionv1.MachineState_MACHINE_STATE_ENDED:
		return 0, fmt.Errorf("state 'ended' cannot be published: withdraw the machine instead")
	}
	return 0, fmt.Errorf("state %v cannot be published: want starting, started or stopping", s)
}

func checkServices(ps []*regionv1.Service) ([]table.Service, error) {
	var out []table.Service
	for _, p := range ps {
		if err := fleet.CheckPort(int64(p.GetPort())); err != nil {
			return nil, fmt.Errorf("service %q: %w", p.GetName(), err)
		}
		out = append(out, table.Service{Name: p.GetName(), Port: p.GetPort(), Protocol: p.GetProtocol()})
	}
	return out, nil
}

// CheckAddresses validates IP addresses and returns them in canonical form.
func CheckAddresses(in []string) ([]string, error) {
	var out []string
	for _, s := range in {
		a, err := fleet.CheckAddress(s)
		if err != nil {
			return nil, err
		}
		out = append(out, a)
	}
	return out, nil
}
