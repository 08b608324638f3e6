package ledger

import (
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
)

// DestroyedError refuses to start a machine whose id was destroyed.
type DestroyedError struct {
	ID fleet.MachineID
	By fleet.Worker
}

func (e *DestroyedError) Error() string {
	return fmt.Sprintf("machine %q was destroyed on worker %q: its id cannot be reused for 24 hours, or while a worker still publishes it; use another id", e.ID, e.By)
}

// UnknownError tells that a machine does not run on a worker, or that the region has no
// machine with this id.
type UnknownError struct {
	ID     fleet.MachineID
	Worker fleet.Worker // empty means the whole region
}

func (e *UnknownError) Error() string {
	if e.Worker == "" {
		return fmt.Sprintf("machine %q is not known in this region", e.ID)
	}
	return fmt.Sprintf("machine %q does not run on worker %q", e.ID, e.Worker)
}

// MetadataError refuses a drain or a share of a machine whose metadata cannot hold traits.
type MetadataError struct {
	ID  fleet.MachineID
	Err error
}

func (e *MetadataError) Error() string { return fmt.Sprintf("machine %q: %v", e.ID, e.Err) }

// HandoverError refuses a take-over, a move or a destroy in the current state of the
// machine. Its text tells what to do first.
type HandoverError struct {
	ID   fleet.MachineID
	Text string
}

func (e *HandoverError) Error() string { return fmt.Sprintf("machine %q: %s", e.ID, e.Text) }

// unlistedError refuses a hand-over because the daemon has not sent its list since the
// node started.
func (l *Ledger) unlistedError(id fleet.MachineID) error {
	return &HandoverError{id, fmt.Sprintf("the daemon of worker %q has not listed its machines since the node started. Wait until it does. Or check that all machines that this node lists for the worker are still running, and confirm them on the worker's host: %s; then try again", l.cfg.Worker, fleet.Command("machine", "confirm"))}
}

func (l *Ledger) yieldsError(id fleet.MachineID) error {
	return &HandoverError{id, fmt.Sprintf("the machine's copy on worker %q is being stopped because another copy is running: once it has stopped, boot a new copy, and try again with --app", l.cfg.Worker)}
}

func (l *Ledger) noCopyError(id fleet.MachineID, above uint64) error {
	command := fleet.Command("machine", "takeover", string(id))
	if above > 0 {
		command += fmt.Sprintf(" --above %d", above)
	}
	text := fmt.Sprintf("worker %q has no copy of the machine: boot one, then run: %s --app APP --address IP --port PORT", l.cfg.Worker, command)
	if above == 0 {
		text += fmt.Sprintf("; if the machine runs in another region, start the move there first, then run here the command that it prints. To start the move, run on the machine's current worker: %s", fleet.Command("machine", "move", string(id), "--to", l.self.String()))
	}
	return &HandoverError{id, text}
}

func contestedError(id fleet.MachineID, rows []claim.Row) error {
	text := "it runs on"
	for i, r := range rows {
		if i > 0 {
			text += " and"
		}
		text += " " + r.Location.String()
	}
	return &HandoverError{id, fmt.Sprintf("%s, so two machines may share this id: to keep one, run on its worker: %s; or, to destroy them all, run: %s",
		text, fleet.Command("machine", "takeover", string(id)), fleet.Command("machine", "destroy", string(id), "--all"))}
}
