package cli

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
)

func machineDrainCommand(e *env) *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use: "drain ID...", Short: "Send no traffic to machines until they are undrained",
		Long: `Send no new traffic to machines, even if their app has no other machine. The
machines keep running, and their checks continue.

A drain lasts until 'firebreak machine undrain'. It survives restarts of
Firebreak, of the host, and of the machine, unless the machine stays stopped for
a day. It ends if the machine is replaced, as when a container is created again
under the same name.

The command asks the node of the machine's worker: the one that you name (--node
or --socket), the one on this host, or the one that a router finds. On the
worker, NAME is short for the id NAME.WORKER.REGION.

Exit codes:

    1  several workers have the machine
    3  a machine is unknown
    4  some node did not answer: repeat the command later`,
		Annotations: jsonhelp.Section(machineDrainJSON, pointsJSON),
		Example:     `  firebreak machine drain web-1.iad-3.iad`,
		Args:        cobra.MinimumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, ids []string) error { return e.setDrained(c, ids, true) },
	}, aRouter|aNode)
}

func machineUndrainCommand(e *env) *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use: "undrain ID...", Short: "Undo 'machine drain'",
		Annotations: jsonhelp.Section(machineDrainJSON, pointsJSON),
		Example:     `  firebreak machine undrain web-1.iad-3.iad`,
		Args:        cobra.MinimumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, ids []string) error { return e.setDrained(c, ids, false) },
	}, aRouter|aNode)
}

func (e *env) setDrained(c *cobra.Command, ids []string, drained bool) error {
	if err := checkMachineIDs(ids); err != nil {
		return err
	}
	d, err := machineadmin.SetDrained(c.Context(), e.client, ids, drained)
	if len(d.IDs) == 0 {
		return err
	}
	return cmp.Or(printDrained(&e.printer, d), err)
}

func checkMachineIDs(ids []string) error {
	for _, id := range ids {
		if err := fleet.MachineID(id).Check(); err != nil {
			return exit.With(exit.Usage, err)
		}
	}
	return nil
}

const unsavedWarning = "warning: the node cannot store this on its disk; repeat the command if the node restarts before it can write again"

func printDrained(p *printer, d machineadmin.Drained) error {
	return p.print(d, func() error {
		for _, id := range d.IDs {
			fmt.Fprintln(p.out, printable.Line(id), drainState(d))
		}
		for _, worker := range d.DrainedWorkers {
			fmt.Fprintf(p.out, "Worker %s is still drained, so its machines come last. To undo that: %s\n",
				printable.Line(worker), printable.Line(fleet.Command("undrain", worker)))
		}
		if d.Drained {
			fmt.Fprintln(p.out, "To undo this:", printable.Line(machineadmin.UndrainCommand(d.IDs...)))
		}
		if d.Unsaved {
			fmt.Fprintln(p.out, unsavedWarning)
		}
		return nil
	})
}

// drainState returns words that are true of every machine in d.
func drainState(d machineadmin.Drained) string {
	switch {
	case d.Drained:
		return "is drained, and gets no new traffic"
	case d.Unchanged == 0:
		return "is no longer drained"
	case d.Changed == 0:
		return "had no drain of its own"
	}
	return "has no drain of its own"
}

// printUndrain prints the commands that undo the drains and shares among machines, if there are any.
func printUndrain(p *printer, machines []machineadmin.Machine) {
	var ids, limited []string
	for _, m := range machines {
		if m.Drained {
			ids = append(ids, m.ID)
		}
		if m.Share > 0 {
			limited = append(limited, m.ID)
		}
	}
	if len(ids) > 0 {
		fmt.Fprintf(p.out, "\nTo send traffic to drained machines again: %s\n", printable.Line(machineadmin.UndrainCommand(ids...)))
	}
	if len(limited) > 0 {
		fmt.Fprintf(p.out, "\nTo give machines their full share: %s\n", printable.Line(machineadmin.FullShareCommand(limited...)))
	}
}

const machineDrainJSON = `
ids | the full ids of the machines
drained | true if they are drained now
changed, unchanged | how many machines were changed, and how many already were in this state
unsaved | true if the change is in effect, but is lost if the node restarts before it can write again
`
