// Package configcmd implements `firebreak config`, which checks configuration
// files and prints examples.
package configcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/configcheck"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// Command returns `firebreak config`.
func Command() *cobra.Command {
	c := &cobra.Command{Use: "config", Short: "Check a configuration file, or print an example", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() }}
	c.AddCommand(checkCommand(), exampleCommand())
	return c
}

func checkCommand() *cobra.Command {
	var role string
	c := &cobra.Command{
		Use: "check FILE", Short: "Check a configuration file",
		Long: `Check a configuration file, and report all its errors. On the node's own host,
the command also reads the certificate, key, CA, token and control files, and
checks that the names in the certificate and an edge's home match the
configuration. It also parses the templates of an edge, and the service files of
the worker daemon.

Run it before each restart, and after you install a new release. It fails, and
names the step to take, if the restart would withdraw a machine, close a route
or end a path. It does not refuse an edit that asks for that, such as a shorter
list of apps. For an edge with Caddy, it demands Caddy 2.11 or later.

Without --role, a file named ROLE.toml has that role, and the role of any other
file is detected from its keys. The exception is worker.toml: if its keys fit
another role better, it has that role.`,
		Example: "  firebreak config check region.toml",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			found, notes, err := configcheck.File(c.Context(), role, args[0])
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			for _, n := range notes {
				fmt.Fprintln(c.ErrOrStderr(), printable.Line(n))
			}
			of := configcheck.WithArticle(found)
			_, err = fmt.Fprintf(c.OutOrStdout(), "%s is a valid configuration for %s\n", args[0], of)
			return err
		},
	}
	cmdflag.Role(c, &role)
	return c
}

func exampleCommand() *cobra.Command {
	var role string
	c := &cobra.Command{
		Use: "example", Short: "Print an example configuration file with every key",
		Example: "  firebreak config example --role region > region.toml",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			r, err := config.ParseAnyRole(role)
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			_, err = fmt.Fprint(c.OutOrStdout(), config.Example(r))
			return err
		},
	}
	cmdflag.Role(c, &role)
	cmdflag.Require(c, "role")
	return c
}
