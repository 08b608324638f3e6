package cli

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/debugbundle"
)

func debugCommand(e *env) *cobra.Command {
	file := ""
	c := e.withRequestFlags(&cobra.Command{
		Use:   "debug",
		Short: "Collect configuration, logs and metrics for a bug report",
		Long: `Write an archive (tar.gz) for a bug report. It contains the configuration,
status, metrics, goroutines and latest log of a router (--router), of a region
or global node (--node, --socket), or of each process of the dev fleet. It
contains names of apps and hosts, but no keys, tokens or machines.

Exits with 4 if something could not be collected, and with 5 if no process
answered. about.json in the archive lists what is missing.`,
		Annotations: jsonhelp.Section(debugJSON),
		Example:     "  firebreak debug --node iad/iad-1 -o report.tar.gz",
		Args:        cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			file := cmp.Or(file, time.Now().UTC().Format("firebreak-debug-20060102-150405.tar.gz"))
			written, err := debugbundle.Write(c.Context(), e.client, file, e.version)
			if err != nil {
				return err
			}
			for _, m := range written.Failed {
				e.note("%s: %s was not collected: %s", m.Of, m.File, m.Why)
			}
			fmt.Fprintf(e.out, "%s: %d files from %d processes\n", file, written.Files, written.Processes)
			return written.Err()
		},
	}, aRouter|aNode)
	c.Flags().StringVarP(&file, "output", "o", "",
		"file to write, which must not exist (default firebreak-debug-TIME.tar.gz)")
	return c
}

const debugJSON = `
The command prints no JSON. The file about.json in the archive has:
version | version of the command
at_unix_ms | when the archive was written
missing | the files that could not be collected:
  of | name of the process
  file, why | name of the file, and why it could not be collected
`
