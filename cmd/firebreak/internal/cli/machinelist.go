package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func machineListCommand(e *env) *cobra.Command {
	req := &regionpb.ListMachinesRequest{}
	c := e.withNodeFlags(&cobra.Command{
		Use: "list", Short: "List the machines that one region node knows", Args: cobra.NoArgs,
		Annotations: jsonhelp.Section("machines | the machines, as described below", machineJSON),
		Example:     `  firebreak machine list --node iad/iad-1 --app web`,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := checkFilter(req); err != nil {
				return exit.With(exit.Usage, err)
			}
			return e.client.AskNode(c.Context(), client.Region, func(ctx context.Context, conn *client.Conn) error {
				machines, err := machineadmin.Fetch(ctx, conn.Region(), req)
				if err != nil {
					return err
				}
				table := func() error {
					err := printMachineTable(&e.printer, machines)
					printUndrain(&e.printer, machines)
					return err
				}
				return e.printList(map[string]any{"machines": machines}, linesOf(machines), table)
			})
		},
	})
	c.Flags().StringVar(&req.App, "app", "", "only machines of this app")
	c.Flags().StringVar(&req.Worker, "worker", "", "only machines of this worker")
	c.Flags().BoolVar(&req.Ended, "ended", false, "also list removed machines, which are kept until every node knows of the removal")
	return c
}

func checkFilter(req *regionpb.ListMachinesRequest) error {
	var errs []error
	if req.App != "" {
		errs = append(errs, fleet.App(req.App).Check())
	}
	if req.Worker != "" {
		errs = append(errs, fleet.Worker(req.Worker).Check())
	}
	return errors.Join(errs...)
}

func machineGetCommand(e *env) *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use: "get ID", Short: "Show where a machine runs, and why it gets no traffic",
		Long: `Show a machine as each worker has published it, why it gets no traffic, and what
happens next. The copy with the highest epoch (takeover count) comes first. The
command queries one node (--node, --socket), or one gateway node in every region
that a router knows. Only a router knows whether a canary holds it back.

Exits with 3 if the machine does not exist, and every queried node has caught
up. Exits with 4 if it was not found, but some region did not answer, or a node
may be missing machines.`,
		Annotations: jsonhelp.Section(machineGetJSON, machineJSON),
		Example:     `  firebreak machine get m-7`,
		Args:        cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			if err := fleet.MachineID(args[0]).Check(); err != nil {
				return exit.With(exit.Usage, err)
			}
			found, err := machineadmin.Find(c.Context(), e.client, args[0])
			if err != nil {
				return err
			}
			if err := printFound(&e.printer, found); err != nil {
				return err
			}
			for _, gap := range found.Gaps() {
				e.note("%v", gap)
			}
			return found.Err()
		},
	}, aRouter|aNode)
}

func printFound(p *printer, found machineadmin.Found) error {
	return p.printList(found, linesOf(found.Machines), func() error {
		if err := printMachineTable(p, found.Machines); err != nil || len(found.Story) == 0 {
			return err
		}
		fmt.Fprintln(p.out)
		for _, line := range found.Story {
			fmt.Fprintln(p.out, printable.Text(line))
		}
		printChecks(p, found.Machines)
		printPortHint(p, found.Machines)
		printUndrain(p, found.Machines)
		return nil
	})
}

func printMachineTable(p *printer, machines []machineadmin.Machine) error {
	var rows [][]string
	for _, m := range machines {
		place := alarm.NodePath(m.Region, m.Worker)
		rows = append(rows, []string{place, m.ID, m.App, m.StateText(), m.Health, m.Serves(), m.Marks()})
	}
	heading := []string{"WORKER", "ID", "APP", "STATE", "HEALTH", "SERVES", "MARKS"}
	return p.table(withTraitColumns(heading, rows, machines))
}

const machineGetJSON = `
machines | the machine as each worker that claims it has published it; the keys are described below
story | sentences that say what happens to the machine
`
