package cli

import (
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
)

// manualCommand writes manual pages for distribution packages.
func manualCommand() *cobra.Command {
	return &cobra.Command{
		Use: "manual DIR", Short: "Write a manual page for each command", Hidden: true, Args: cobra.ExactArgs(1),
		Example: "  firebreak manual /tmp/firebreak-manual",
		RunE: func(c *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			c.Root().DisableAutoGenTag = true // so that builds are reproducible
			return doc.GenManTree(c.Root(), &doc.GenManHeader{Title: "FIREBREAK", Section: "1", Source: "Firebreak", Manual: "Firebreak"}, args[0])
		},
	}
}
