package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/ops/admission"
)

func leaveCommand(e *env) *cobra.Command {
	var cfg admission.LeaveConfig
	c := e.withTargetFlags(&cobra.Command{
		Use: "leave NAME", Short: "Take a host out of the fleet",
		Long: `Take a host out of the fleet, whether it is gone or still runs. NAME is as for 'revoke'.
The command drains a worker that answers, revokes the certificate, and then evicts
the worker or global node, or forgets the router or edge. It revokes nothing before
all checks have passed. If it stops halfway, run it again.

A worker with machines is refused. --wait drains it and waits while you move them;
--allow-shrink lets them go with it.

Exit code 1: it has machines, or --force is needed. 3: NAME is unknown.`,
		Example: `  firebreak leave iad/iad-3 --allow-shrink
  firebreak leave edge/edge-iad-1`,
		Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error { return leaveByName(c.Context(), e, args[0], cfg) },
	}, aRouter|aNode)
	f := c.Flags()
	f.BoolVar(&cfg.Force, "force", false, "also take out the last gateway of a region, the last router or the last global node")
	f.BoolVar(&cfg.AllowShrink, "allow-shrink", false, "take the worker out even if it has machines; they get no traffic any more")
	cmdflag.Positive(f, &cfg.Wait, "wait", 0, "drain the worker, and wait at most this long for its machines to move")
	return c
}

func leaveByName(ctx context.Context, e *env, name string, cfg admission.LeaveConfig) error {
	cfg.Note = e.note
	left, err := admission.Leave(ctx, e.client, name, cfg)
	if err != nil {
		return err
	}
	if left.Machines > 0 {
		err = e.print(left, e.line("%s has left; %d machines went with it", left.Name, left.Machines))
	} else {
		err = e.print(left, e.line("%s has left", left.Name))
	}
	noteRemains(&e.printer, left.Revoked)
	if left.Ran {
		e.note("its process still runs, and is refused: stop it on its host")
	}
	return err
}
