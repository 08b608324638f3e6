package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/admission"
	"github.com/firebreak-dev/firebreak/internal/ops/host"
	"github.com/firebreak-dev/firebreak/internal/ops/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func leaveCommand(e *env) *cobra.Command {
	var cfg admission.LeaveConfig
	var role, dir string
	c := e.withTargetFlags(&cobra.Command{
		Use: "leave [NAME]", Short: "Take this host or another out of the fleet",
		Long: `Take a host out of the fleet, whether it is gone or still runs. NAME is as for 'revoke'.
The command drains a worker that answers, revokes the certificate, and then evicts
the worker or global node, or forgets the router or edge. It revokes nothing before
all checks have passed. If it stops halfway, run it again.

A worker with machines is refused. --wait drains it and waits while you move them;
--allow-shrink lets them go with it.

Without NAME, this host leaves with each role that has joined, or with --role. That
needs no operator's certificate. It also stops and disables the unit, and removes the
keys, a global node's issuing key too, and the configuration file. The data stays; a
later join renames its directory and begins anew. With --force it leaves even if the
fleet does not answer, or refuses its certificate.

The role worker stops and leaves with its node; its service files stay. --role worker
turns off only that role, and withdraws the machines of its sources.

Exit code 1: it has machines, or --force is needed. 3: NAME is unknown.`,
		Example: `  firebreak leave iad/iad-3 --allow-shrink
  firebreak leave edge/edge-iad-1
  firebreak leave --role region --wait 10m`,
		Args: cobra.MaximumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			switch {
			case len(args) == 0:
				return leaveThisHost(c, e, role, dir, cfg)
			case role != "" || dir != "":
				return exit.With(exit.Usage,
					errors.New("--role and --dir are for this host: leave out NAME, or the flag"))
			}
			return leaveByName(c.Context(), e, args[0], cfg)
		},
	}, aRouter|aNode)
	f := c.Flags()
	f.BoolVar(&cfg.Force, "force", false,
		"also take out the last gateway of a region, the last router or the last global node")
	f.BoolVar(&cfg.AllowShrink, "allow-shrink", false,
		"take the worker out even if it has machines; they get no traffic any more")
	cmdflag.Positive(f, &cfg.Wait, "wait", 0, "drain the worker, and wait at most this long for its machines to move")
	cmdflag.OptionalRole(c, &role)
	f.StringVar(&dir, "dir", "", "without NAME: the directory with which this host has joined")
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

// hostLeft is the answer of leave without a name.
type hostLeft struct {
	Roles []join.Left `json:"roles"`
}

func leaveThisHost(c *cobra.Command, e *env, role, dir string, flags admission.LeaveConfig) (err error) {
	for _, flag := range []string{"router", "node", "socket", "cert", "context", "dev"} { // a script has lost its NAME
		if c.Flags().Changed(flag) {
			return exit.With(exit.Usage,
				fmt.Errorf("NAME is missing: without it this host leaves, and --%s has no use", flag))
		}
	}
	cfg := join.LeaveConfig{Force: flags.Force, AllowShrink: flags.AllowShrink, Wait: flags.Wait, Note: e.noteText}
	if role != "" {
		if cfg.Role, err = config.ParseAnyRole(role); err != nil {
			return exit.With(exit.Usage, err)
		}
	}
	if cfg.Layout, err = host.Open(dir); err != nil {
		return err
	}
	left, err := join.Leave(c.Context(), cfg)
	if err != nil && len(left) == 0 {
		return err
	}
	return errors.Join(err,
		e.print(hostLeft{left}, func() error { return printHostLeft(&e.printer, cfg.Layout, left) }))
}

func printHostLeft(p *printer, l host.Layout, all []join.Left) error {
	if len(all) == 0 {
		return p.line("nothing to do: %s has no such configuration file", l.Config)()
	}
	for _, left := range all {
		text := processName(left.Role, left.Region, left.Name) + " has left"
		if left.Machines > 0 {
			text += fmt.Sprintf("; %d machines went with it", left.Machines)
		}
		if len(left.Kept) > 0 {
			text += "; still on this host: " + strings.Join(left.Kept, ", ")
		}
		if err := p.line("%s", text)(); err != nil {
			return err
		}
		for _, w := range left.Warnings {
			p.note("warning: %s", w)
		}
	}
	return nil
}
