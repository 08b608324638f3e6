package cli

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/ops/manual"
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
			root := c.Root()
			root.DisableAutoGenTag = true // so that builds are reproducible
			root.Long += "\n\n" + exitCodeHelp
			return writeManual(root, args[0])
		},
	}
}

// writeManual writes the pages of c and its subcommands. Cobra has no place for a section of ours,
// so the JSON keys are inserted into the finished page.
func writeManual(c *cobra.Command, dir string) error {
	if namesManual(c) {
		c.Long = cmp.Or(c.Long, c.Short) + "\n\n" + manual.Location
	}
	var b strings.Builder
	header := doc.GenManHeader{Title: "FIREBREAK", Section: "1", Source: "Firebreak", Manual: "Firebreak"}
	if err := doc.GenMan(c, &header, &b); err != nil {
		return err
	}
	page := b.String()
	if text := jsonhelp.Text(c); text != "" {
		const last = ".SH SEE ALSO"
		page = strings.Replace(page, last, ".SH JSON OUTPUT\n.EX\n"+strings.ReplaceAll(text, `\`, `\e`)+".EE\n\n"+last, 1)
	}
	name := strings.ReplaceAll(c.CommandPath(), " ", "-") + ".1"
	if err := os.WriteFile(filepath.Join(dir, name), []byte(page), 0o644); err != nil {
		return err
	}
	for _, sub := range c.Commands() {
		if !sub.IsAvailableCommand() {
			continue
		}
		if err := writeManual(sub, dir); err != nil {
			return err
		}
	}
	return nil
}
