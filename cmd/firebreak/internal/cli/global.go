package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

func globalCommand(e *env) *cobra.Command {
	c := rosterCommand(e, alarm.RoleGlobal, "global-3")
	c.Short = "Forget a dead global node, or finish a rebuild"
	c.AddCommand(finishRebuildCommand(e))
	return c
}

// finishedRebuild is the answer of global finish-rebuild.
type finishedRebuild struct {
	Changed bool `json:"changed"`
}

func finishRebuildCommand(e *env) *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use: "finish-rebuild", Short: "Confirm that rebuilt global nodes lack nothing", Args: cobra.NoArgs,
		Long: `Clear the alarm that the global nodes raise after all of them lost their data.
They learn the running regions again, but cannot tell whether one is missing.

First check that 'firebreak status' lists every region, router and edge. Repeat
the route decisions, and the drains, removals and settings of regions that
should still apply. Replace the join tokens that you still use. Processes return
their revocations only until you run this command.

Exits with 1 if the global nodes have no issuing key yet.`,
		Annotations: jsonhelp.Section("changed | false if no rebuild was in progress"),
		Example:     "  firebreak global finish-rebuild",
		RunE: func(c *cobra.Command, _ []string) error {
			return e.client.AskIssuer(c.Context(), func(ctx context.Context, conn *client.Conn) error {
				r, err := conn.Issuer().FinishRebuild(ctx, &issuerpb.FinishRebuildRequest{})
				switch {
				case err != nil:
					return err
				case !r.GetChanged():
					return e.print(finishedRebuild{}, e.line("no rebuild is in progress"))
				}
				return e.print(finishedRebuild{true}, e.line("the rebuild is finished"))
			})
		},
	}, aRouter|aNode)
}

// printRebuildSteps prints what follows init in a fleet that may have other hosts. global is the
// address of the new global node.
func printRebuildSteps(p *printer, global string) {
	fmt.Fprintf(p.out, "\nIf the fleet already has hosts, they keep their data. Unless they know this address, run on each:\n  %s\n"+
		"Add no new node to a region until the region has reported. To see what is left to do:\n  %s\n",
		fleet.Command("join", "--global", global), fleet.Command("status"))
}
