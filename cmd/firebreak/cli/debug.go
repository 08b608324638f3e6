package cli

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/ops/bundle"
)

func debugCommand(e *env) *cobra.Command {
	file := ""
	c := &cobra.Command{
		Use:   "debug",
		Short: "Collect configuration, logs and metrics for a bug report",
		Long: `Write an archive (tar.gz) for a bug report. It contains the configuration, status,
metrics, goroutines and latest log of a router (--router), of a region or global
node (--node, --socket), or of each process of the dev federation. It contains no
keys, tokens or machines, but names of apps and hosts.

about.json in the archive lists what is missing. Exit code 4: something is missing;
5: no process answered.`,
		Example: "  firebreak debug --node iad/iad-1 -o report.tar.gz",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			file := cmp.Or(file, time.Now().UTC().Format("firebreak-debug-20060102-150405.tar.gz"))
			written, err := bundle.Write(c.Context(), e.client, file, e.version)
			if err != nil {
				return err
			}
			for _, m := range written.Failed {
				e.note("%s: no %s: %s", m.Of, m.File, m.Why)
			}
			fmt.Fprintf(e.out, "%s: %d files of %d processes\n", file, written.Files, written.Processes)
			return written.Err()
		},
	}
	e.addTargetFlags(c, aRouter|aNode)
	e.addTimeoutFlag(c)
	c.Flags().StringVarP(&file, "output", "o", "",
		"file to write, which must not exist (default firebreak-debug-TIME.tar.gz here)")
	return c
}
