package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/ops/access/authority"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/bootstrap"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
)

func initCommand(e *env) *cobra.Command {
	var flags cmdflag.Host
	var timeout time.Duration
	cfg := bootstrap.Config{Note: e.noteText}
	c := e.withOutputFlag(&cobra.Command{
		Use: "init [--fleet FLEET]", Short: "Create a new fleet, with this host as its first host",
		Long: `Create a new fleet, with this host as its first host. init creates the
certificate authority (CA) in /etc/firebreak/authority, an operator certificate
that is valid for a year, and a context with the fleet's name. It starts a
global node and a router. With --region, it also starts a region node. It then
waits until they are ready. Without systemd, or with --dir, it prints the
commands that start them.

With --region, the flags --files, --docker, --consul and --nomad work as for
'firebreak join'.

Running init again finishes any remaining steps, and otherwise changes nothing.

Without --address, init uses the address of the default route, which is often
public. On a private network, name its interface, as in --address wg0. Hosts
that join then use that network too.

Tokens and contexts contain this host's address. If its IP address may change,
give a DNS name as --address. To move the host to another address later, run
init or 'firebreak join' with that --address.

Save /etc/firebreak/authority/ca-key.pem. This one file has the CA's key, its
certificate and the fleet's name. If yours has only the key, run init again to
complete the file.

If all global hosts are lost, run init on a new host without --region, and pass
that file as --authority. If a global node remains, run the same command on its
host instead, to get an operator certificate and a router there. Add more global
nodes with 'firebreak join'.

If the CA has expired or its key is lost, run init with --new-authority on one
global host, or on a new host if none remains. It creates a CA, unless you give
one as --authority or this host has the key of a valid one. The host then
refuses the old CA, so every other process must join again; init prints how.
All data stays. See docs/runbooks/authority-lost.md.`,
		Annotations: jsonhelp.Section(initJSON, rolesJSON),
		Example: `  firebreak init --fleet acme
  firebreak init --fleet acme --region iad --dir acme --address 127.0.0.1`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			cfg.Name, cfg.Locality = flags.Name, flags.Locality
			if cfg.Layout, err = installation.Open(flags.Dir); err != nil {
				return err
			}
			if cfg.Program, err = installation.Executable(); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(c.Context(), timeout)
			defer cancel()
			if cfg.Address, err = cfg.Layout.ResolveInterface(ctx, flags.Address, cfg.Note); err != nil {
				return err
			}
			r, err := bootstrap.Init(ctx, cfg)
			if err != nil {
				return err
			}
			return e.print(r, func() error { return printInit(&e.printer, r, cfg.NewAuthority) })
		},
	})
	f := c.Flags()
	f.StringVar(&cfg.Fleet, "fleet", "", "name of the fleet; required for a new one")
	f.StringVar(&cfg.Region, "region", "", "also make this host a worker of this region")
	f.StringVar(&cfg.Authority, "authority", "", "ca-key.pem of an existing certificate authority, or its directory")
	f.BoolVar(&cfg.NewAuthority, "new-authority", false, "replace a CA that is lost or has expired; every host must then join again")
	flags.Add(c, "keep all files below this directory, and do not use systemd")
	addSourceFlags(c, &cfg.Sources)
	cmdflag.Positive(f, &cfg.TTL, "ttl", authority.DefaultTTL, "how long the certificates of processes are valid")
	cmdflag.Positive(f, &timeout, "timeout", hostTimeout, "how long to wait until the processes are ready")
	return c
}

func printInit(p *printer, r bootstrap.Result, newAuthority bool) error {
	if err := printRoles(p, r.Roles); err != nil {
		return err
	}
	fmt.Fprintf(p.out, "\nYour connection settings are saved as context %s, which uses the operator certificate %s.\n", r.Context, r.Operator)
	fmt.Fprintf(p.out, "The context is stored in %s, so run further commands as the same user (with sudo, if you used it).\n",
		r.ContextFile)
	if r.Page != "" {
		fmt.Fprintf(p.out, "The fleet's status page is at %s on this host.\n", r.Page)
	}
	if r.AuthorityKey != "" {
		fmt.Fprintf(p.out, "Move the CA key to a safe place off this host: %s\n"+
			"The fleet runs without it. This one file is all you need to add an operator, or to rebuild lost global hosts.\n",
			r.AuthorityKey)
	}
	if newAuthority {
		return printRejoin(p, r.Rejoin)
	}
	region := "REGION"
	for _, role := range r.Roles {
		if role.Region != "" {
			region = role.Region
		}
	}
	if r.MayHaveHosts {
		printRebuildSteps(p, r.Roles[0].Address)
		return p.line("After that, create a token for new hosts: firebreak token create --region %s", region)()
	}
	return p.line("\nNext, create a token for more hosts: firebreak token create --region %s", region)()
}

func printRejoin(p *printer, all []bootstrap.Rejoin) error {
	fmt.Fprintln(p.out, "\nNext, every other process must join again, unless it is lost or has the new CA. Create a token for each role and region.\n"+
		"On each host, run the printed join command with --new-authority added.")
	for _, r := range all {
		fmt.Fprintf(p.out, "  for %s: %s\n", alarm.Abbreviate(r.Names), r.Command)
	}
	if len(all) == 0 {
		fmt.Fprintln(p.out, "  for a region's nodes: firebreak token create --region REGION")
	}
	return p.line("Also issue new certificates to other operators, Prometheus and Go proxies, with 'firebreak tls issue'.")()
}

const initJSON = `
fleet, context | names of the fleet, and of the saved context for it
context_file | path of the file that stores the context
operator | path of the operator certificate
authority_key | path of the CA key; absent once the key has been moved off the host
rejoin | with --new-authority, the other processes, in groups that can share a token:
  names |
  command | the command that creates the token
page | URL of the router's status page
`
