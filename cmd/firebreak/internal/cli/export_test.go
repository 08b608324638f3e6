package cli

import "github.com/spf13/cobra"

// Tree returns the root command with all subcommands.
func Tree(extra ...*cobra.Command) *cobra.Command {
	return (&env{printer: printer{format: formatTable}}).root(extra)
}
