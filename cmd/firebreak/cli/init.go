package cli

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/ops/authority"
	"github.com/firebreak-dev/firebreak/internal/ops/bootstrap"
	"github.com/firebreak-dev/firebreak/internal/ops/host"
)

func initCommand(e *env) *cobra.Command {
	var flags cmdflag.Host
	var timeout time.Duration
	cfg := bootstrap.Config{Note: e.noteText}
	c := e.withOutputFlag(&cobra.Command{
		Use: "init --fleet FLEET", Short: "Make this host the first of a new fleet",
		Long: `Make this host the first of a new fleet. init makes the authority in
/etc/firebreak/authority, an operator's certificate for a year, and a context with the
fleet's name. It starts a global node and a router, with --region also a region node,
and waits until they are ready. Without systemd, or with --dir, it prints the commands
that start them. With --region, the flags of sources work as for 'firebreak join'.

Running it again finishes what is left, and otherwise changes nothing.

After the loss of all global hosts, run it with the fleet's --authority and without
--region. While a global node is left, add others with 'firebreak join' instead.`,
		Example: `  firebreak init --fleet acme
  firebreak init --fleet acme --region iad --dir acme --address 127.0.0.1`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			cfg.Name, cfg.Address, cfg.Locality = flags.Name, flags.Address, flags.Locality
			if cfg.Layout, err = host.Open(flags.Dir); err != nil {
				return err
			}
			if cfg.Program, err = os.Executable(); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(c.Context(), timeout)
			defer cancel()
			r, err := bootstrap.Init(ctx, cfg)
			if err != nil {
				return err
			}
			return e.print(r, func() error { return printInit(&e.printer, r) })
		},
	})
	f := c.Flags()
	f.StringVar(&cfg.Fleet, "fleet", "", "name of the fleet")
	f.StringVar(&cfg.Region, "region", "", "also make this host a worker of this region")
	f.StringVar(&cfg.Authority, "authority", "", "directory of an existing authority to use")
	flags.Add(c, "keep all files below this directory, and use no unit")
	addSourceFlags(c, &cfg.Sources)
	cmdflag.Positive(f, &cfg.TTL, "ttl", authority.DefaultTTL, "how long the certificates of processes are valid")
	cmdflag.Positive(f, &timeout, "timeout", hostTimeout, "how long to wait until the processes are ready")
	cmdflag.Require(c, "fleet")
	return c
}

func printInit(p *printer, r bootstrap.Result) error {
	if err := printRoles(p, r.Roles); err != nil {
		return err
	}
	fmt.Fprintf(p.out, "\nThe context %s has your operator's certificate, %s.\n", r.Context, r.Operator)
	fmt.Fprintf(p.out, "It is in %s, so run further commands as the same user; if you used sudo, with sudo.\n",
		r.ContextFile)
	if r.Page != "" {
		fmt.Fprintf(p.out, "The fleet's page is at %s on this host.\n", r.Page)
	}
	if r.AuthorityKey != "" {
		fmt.Fprintf(p.out, "Move the authority's key to a safe place off this host: %s\n"+
			"The fleet runs without it. You need it for a new operator, and if all global hosts are lost.\n",
			r.AuthorityKey)
	}
	region := "REGION"
	for _, role := range r.Roles {
		if role.Region != "" {
			region = role.Region
		}
	}
	return p.line("\nNext, make a token for more hosts: firebreak token create --region %s", region)()
}
