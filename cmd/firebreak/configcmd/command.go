// Package configcmd implements `firebreak config`, which checks configuration
// files and prints examples.
package configcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/host/configfile"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/printable"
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
		Long: `Check a configuration file, and report all errors at once. On the node's own host,
the command also reads the certificate, key, authorities, token and control file,
and compares the names in them. It also parses the templates of an edge.

Without --role, a file named ROLE.toml has that role, and any other has the role
that its keys fit.`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			r, f, err := load(role, args[0])
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			notes, err := config.CheckOnHost(f)
			if err != nil {
				return exit.With(exit.Usage, fmt.Errorf("this file is well-formed, and %s would not start with it on this host:\n%w", withArticle(r), err))
			}
			if edge, ok := f.(*config.Edge); ok {
				more, err := checkTemplates(edge)
				if err != nil {
					return exit.With(exit.Usage, fmt.Errorf("this file is well-formed, and its templates would not work:\n%w", err))
				}
				notes = append(notes, more...)
			}
			for _, n := range notes {
				fmt.Fprintln(c.ErrOrStderr(), printable.Line(n))
			}
			_, err = fmt.Fprintf(c.OutOrStdout(), "%s is a good configuration of %s\n", args[0], withArticle(r))
			return err
		},
	}
	cmdflag.OptionalRole(c, &role)
	return c
}

// load reads the file once, as it may be a pipe, and checks its text. If role is empty, it
// infers one.
func load(role, file string) (r config.Role, f config.File, err error) {
	if role != "" {
		if r, err = config.ParseRole(role); err != nil {
			return "", nil, err
		}
	}
	data, err := configfile.ReadText(file)
	if err != nil {
		return "", nil, err
	}
	if role == "" {
		if r, err = config.InferRole(file, data); err != nil {
			return "", nil, fmt.Errorf("%w: give --role", err)
		}
	}
	if f, err = config.Parse(r, file, data); err != nil {
		return "", nil, fmt.Errorf("this file is no configuration of %s:\n%w", withArticle(r), err)
	}
	return r, f, nil
}

func withArticle(r config.Role) string {
	if r == config.RoleEdge {
		return "an edge"
	}
	return "a " + string(r)
}

func exampleCommand() *cobra.Command {
	var role string
	c := &cobra.Command{
		Use: "example", Short: "Print a configuration file with every key",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			r, err := config.ParseRole(role)
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			_, err = fmt.Fprint(c.OutOrStdout(), config.Example(r))
			return err
		},
	}
	cmdflag.Role(c, &role)
	return c
}
