package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/access/tokenadmin"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func leaveCommand(e *env) *cobra.Command {
	var cfg tokenadmin.LeaveConfig
	var role, dir string
	var noRevoke bool
	c := e.withTargetFlags(&cobra.Command{
		Use: "leave [NAME...]", Short: "Remove a host or a region from the fleet",
		Long: `Remove a host from the fleet, whether it is dead or still running, or remove a
region that was shut down. NAME is a worker, edge, router, global node or
region. If it fits two of them, write REGION/NAME, ROLE/NAME or region/NAME.

If the host is a worker that answers, the command first drains it. The command
revokes the host's certificate. It then evicts a worker or global node, or
forgets a router or edge. It revokes nothing until all checks have passed, for
every NAME. If it stops halfway, run it again. The drain ends with the removal.

--no-revoke only evicts or forgets one process, which must be down. For a
worker, router or edge, that needs no global node. The bare name of a process
that did not join with a token implies --no-revoke. Its full name does not, and
permanently revokes all certificates of that name.

The command refuses to remove:

    - a worker that has machines. --wait drains it and waits while you move
      the machines; --allow-shrink removes the machines along with the worker,
      so that they get no traffic
    - a worker that owns rows in your tables. --allow-shrink deletes them
    - the last gateway of a region, the last router or the last global node,
      unless you add --force
    - a worker whose whole region does not answer, unless you add both
      --allow-shrink and --force. Be sure that the hosts are gone, and not
      only cut off: a new host then starts the region without their data
    - a region whose gateways are connected, or, without --force, one that was
      connected within the last day

Without NAME, the command removes this host: all of its roles, or only the one
that --role names. That needs no operator certificate. The command also stops
and disables the systemd unit, and deletes the configuration file and the keys,
including a global node's issuing key. The data stays; a later join renames its
directory to ROLE.left-TIME and starts empty. With --force, the host leaves even
if the fleet does not answer or rejects its certificate.

On a copy of another host's disk, the command only stops the processes and
renames their files to NAME.copy-TIME, so the original stays in the fleet. Add
--copy-of if the copy has kept the original's machine id.

If you remove a global node by name (global/NAME), the issuing key stays on its
host: erase that host's disk, or replace the certificate authority. The command
names the active tokens that have the address of no remaining global node.

The worker daemon stops and leaves with its node; its service files stay. --role
worker disables only the daemon. Add --allow-shrink to also withdraw the
machines that the daemon has published from its sources.

Exits with 1 if the worker has machines or rows, or --force is needed, with 2 if NAME is
ambiguous, and with 3 if it is unknown. Exits with 4 if a bare NAME was not
found, but some region did not answer.`,
		Annotations: jsonhelp.Section(leaveJSON, revokeJSON, "For a region:"+regionRemoveJSON,
			"For a worker or global node that is not revoked:"+evictJSON, "For a router or edge that is not revoked:"+forgetJSON),
		Example: `  firebreak leave iad/iad-3 --allow-shrink
  firebreak leave fra/fra-1 fra/fra-2 --allow-shrink --force
  firebreak leave edge-iad-1
  firebreak leave region/fra --force
  firebreak leave --role region --wait 10m`,
		Args: cobra.ArbitraryArgs, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			switch {
			case len(args) == 0 && noRevoke:
				return exit.Usagef("NAME is missing: --no-revoke applies only when you remove another host by its NAME")
			case len(args) == 0:
				return leaveThisHost(c, e, role, dir, cfg)
			case role != "" || dir != "" || c.Flags().Changed("copy-of"):
				return exit.Usagef("--copy-of, --role and --dir apply only to this host: omit NAME, or omit these flags")
			}
			return e.leave(c.Context(), args, cfg, !noRevoke)
		},
	}, aRouter|aNode)
	f := c.Flags()
	f.BoolVar(&cfg.Force, "force", false,
		"allow removing the last gateway of a region, the last router, the last global node, or a region that ran within a day")
	f.BoolVar(&noRevoke, "no-revoke", false, "only evict or forget the process, and leave its certificate valid")
	f.BoolVar(&cfg.AllowShrink, "allow-shrink", false,
		"remove the worker even if it has machines or rows in your tables; they go with it")
	cmdflag.Positive(f, &cfg.Wait, "wait", 0, "drain the worker, and wait at most this long for its machines to move")
	f.String("copy-of", "", "without NAME: this host is a copy of the named one, which stays in the fleet")
	cmdflag.Role(c, &role)
	f.StringVar(&dir, "dir", "", "without NAME: the --dir that this host used to join")
	return c
}

// severalLeft is the answer of leave with several names.
type severalLeft struct {
	Hosts []tokenadmin.Left `json:"hosts"`
}

func leaveByName(ctx context.Context, e *env, names []string, cfg tokenadmin.LeaveConfig) error {
	cfg.Note = e.note
	all, err := tokenadmin.Leave(ctx, e.client, names, cfg)
	if len(all) == 0 {
		return err
	}
	var document any = severalLeft{all}
	if len(names) == 1 {
		document = all[0]
	}
	defer noteLeft(&e.printer, all)
	return errors.Join(err, e.print(document, func() error { return printLeft(&e.printer, all) }))
}

func printLeft(p *printer, all []tokenadmin.Left) error {
	for _, left := range all {
		text := left.Name + " has left"
		if left.Machines > 0 {
			text += fmt.Sprintf("; %d machines were removed with it", left.Machines)
		}
		if err := p.line("%s", text)(); err != nil {
			return err
		}
	}
	return nil
}

// noteLeft says what is left to do. It names each token once.
func noteLeft(p *printer, all []tokenadmin.Left) {
	var named, stranded []string
	for _, left := range all {
		left.Tokens = slices.DeleteFunc(slices.Clone(left.Tokens), func(id string) bool { return slices.Contains(named, id) })
		named = append(named, left.Tokens...)
		stranded = append(stranded, left.Stranded...)
		noteRemains(p, left.Revoked)
		if left.Ran {
			p.note("the process of %s still runs, but the fleet rejects it: stop it on that host", left.Name)
		}
	}
	slices.Sort(stranded)
	noteStranded(p, slices.Compact(stranded))
}

// noteStranded warns of tokens with which a host finds no global node.
func noteStranded(p *printer, ids []string) {
	if len(ids) > 0 {
		p.note("warning: these active tokens have the address of no remaining global node: %s. "+
			"Create new tokens, or add --global HOST:PORT to 'firebreak join'", alarm.JoinNames(ids))
	}
}

// hostLeft is the answer of leave without a name.
type hostLeft struct {
	Roles []join.Left `json:"roles"`
}

func leaveThisHost(c *cobra.Command, e *env, role, dir string, flags tokenadmin.LeaveConfig) (err error) {
	for _, flag := range []string{"router", "node", "socket", "cert", "context", "dev"} { // a script has lost its NAME
		if c.Flags().Changed(flag) {
			return exit.Usagef("NAME is missing: --%s applies only when you remove another host by its NAME", flag)
		}
	}
	cfg := join.LeaveConfig{Force: flags.Force, AllowShrink: flags.AllowShrink, Wait: flags.Wait, Note: e.noteText}
	cfg.CopyOf, _ = c.Flags().GetString("copy-of") // fails only for an unknown flag
	if role != "" {
		if cfg.Role, err = config.ParseAnyRole(role); err != nil {
			return exit.With(exit.Usage, err)
		}
	}
	if cfg.Layout, err = installation.Open(dir); err != nil {
		return err
	}
	left, err := join.Leave(c.Context(), cfg)
	if err != nil && len(left) == 0 {
		return err
	}
	return errors.Join(err,
		e.print(hostLeft{left}, func() error { return printHostLeft(&e.printer, cfg.Layout, left) }))
}

func printHostLeft(p *printer, l installation.Layout, all []join.Left) error {
	if len(all) == 0 {
		return p.line("nothing to do: %s has no configuration file of a role to remove from the fleet", l.Config)()
	}
	for _, left := range all {
		text := processName(left.Role, left.Region, left.Name) + " has left"
		if left.Copy {
			text = "this copy of " + text
		}
		if left.Machines > 0 {
			text += fmt.Sprintf("; %d machines were removed with it", left.Machines)
		}
		if len(left.Kept) > 0 {
			text += "; still on this host: " + strings.Join(left.Kept, ", ")
		}
		if err := p.line("%s", text)(); err != nil {
			return err
		}
		if left.Role == config.RoleGlobal {
			p.note("join tokens may have only this node's address: 'firebreak token list' warns of them")
		}
		for _, w := range left.Warnings {
			p.note("warning: %s", w)
		}
	}
	return nil
}

const leaveJSON = `
Without NAME:
roles | one object for each role that has left:
  role, region, name, warnings |
  machines | number of machines that were removed with this role
  kept | the paths that stay on the host
  copy | true if this host was a copy, so that the original stays in the fleet

With several names:
hosts | one object for each host that has left, as with one NAME

With NAME:
stranded_tokens | after a global node has left: ids of the active tokens that have the address of no remaining one
machines | number of machines that were removed with the host
ran | true if the host's process was still running: stop it yourself
`
