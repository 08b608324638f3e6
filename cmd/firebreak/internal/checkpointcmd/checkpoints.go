package checkpointcmd

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/data/backup"
)

func listCommand() *cobra.Command {
	var f flags
	c := &cobra.Command{
		Use: "list --dir DIR", Short: "List the points in time that can be restored", Args: cobra.NoArgs,
		Long: `List the points in time that can be restored: the earliest and the latest for
each run of a node's process, and the periods that were thinned to free space.
Truncated and missing files are reported, and the exit code is then 1. Only
'firebreak checkpoint verify' finds corrupted content.`,
		Annotations: jsonhelp.Section(listJSON),
		Example:     `  firebreak checkpoint list --dir /var/lib/firebreak/checkpoints --node w1`,
		RunE: func(c *cobra.Command, _ []string) error {
			all, err := backup.List(c.Context(), f.from)
			if err != nil {
				return err
			}
			return errors.Join(f.printChains(c.OutOrStdout(), all), backup.Damage(all...))
		},
	}
	f.addSource(c)
	return c
}

func restoreCommand() *cobra.Command {
	var f flags
	c := &cobra.Command{
		Use: "restore --dir DIR --node NODE --to FILE", Short: "Restore a database as of a point in time",
		Long: `Restore a database as of a point in time to a new file, and check it. The file
does not contain the identity of its old node. To use the file, stop that node
(or the one that --as names), and install the file as node.db in the data
directory. The node then fetches all later writes from its peers. To roll back
the data of a running region, use 'firebreak region reseed' instead.

If the checkpoints do not include that time, nothing is written. The error names
the damaged or missing file, and the last earlier time that can be restored.`,
		Annotations: jsonhelp.Section(restoredJSON),
		Example: `  firebreak checkpoint restore --dir /var/lib/firebreak/checkpoints --node w1` +
			` --at 2026-11-25T13:00:00Z --to node.db`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			cfg, err := f.config(c)
			if err != nil {
				return err
			}
			restored, err := backup.Restore(c.Context(), cfg, f.to)
			if err != nil {
				return err
			}
			return f.printRestored(c.OutOrStdout(), restored)
		},
	}
	f.addMoment(c)
	c.Flags().StringVar(&f.to, "to", "", "path of the new database file")
	c.Flags().StringVar(&f.as, "as", "",
		"node of the same cluster that will use the database (default: the node that made the checkpoint)")
	cmdflag.Require(c, "to")
	return c
}

func verifyCommand() *cobra.Command {
	var f flags
	c := &cobra.Command{
		Use: "verify --dir DIR --node NODE", Short: "Check all checkpoints of a node", Args: cobra.NoArgs,
		Long: `Read all checkpoints of a node, restore one to a temporary directory, check the
whole database, and delete the temporary directory.`,
		Annotations: jsonhelp.Section(restoredJSON),
		Example:     `  firebreak checkpoint verify --dir /var/lib/firebreak/checkpoints --node w1`,
		RunE: func(c *cobra.Command, _ []string) error {
			cfg, err := f.config(c)
			if err != nil {
				return err
			}
			restored, err := backup.Verify(c.Context(), cfg)
			if err != nil {
				return err
			}
			return f.printRestored(c.OutOrStdout(), restored)
		},
	}
	f.addMoment(c)
	return c
}

func drillCommand() *cobra.Command {
	var f flags
	c := &cobra.Command{
		Use: "drill --dir DIR", Short: "Restore the newest checkpoint of a random node, and check it", Args: cobra.NoArgs,
		Long: `Test the backups: pick a random node and one run of its process, restore the
newest checkpoint of that run to a temporary directory, check the whole
database, and delete the temporary directory. Every node that makes checkpoints
does this once a day, and reports the result in its status.`,
		Annotations: jsonhelp.Section(restoredJSON),
		Example:     `  firebreak checkpoint drill --dir /var/lib/firebreak/checkpoints`,
		RunE: func(c *cobra.Command, _ []string) error {
			restored, err := backup.Drill(c.Context(), f.from, f.scratch)
			if err != nil {
				return err
			}
			return f.printRestored(c.OutOrStdout(), restored)
		},
	}
	f.addSource(c)
	c.Flags().StringVar(&f.scratch, "scratch", "", "parent of the temporary directory (default: the system's temporary directory)")
	return c
}

// addSource adds the flags of the commands that read checkpoints.
func (f *flags) addSource(c *cobra.Command) {
	cmdflag.Output(c, &f.output, "table", "json")
	c.Flags().StringVar(&f.from.Dir, "dir", "",
		"location of the checkpoints: a directory, or s3://BUCKET/PREFIX (see 'firebreak checkpoint --help')")
	c.Flags().StringVar(&f.from.Node, "node", "", "name of the node")
	cmdflag.Require(c, "dir")
}

// addMoment adds the flags of the commands that read one checkpoint of one node.
func (f *flags) addMoment(c *cobra.Command) {
	f.addSource(c)
	cmdflag.Require(c, "node")
	cmdflag.At(c, &f.at)
}

// config returns the checkpoint that the flags select.
func (f *flags) config(c *cobra.Command) (backup.Config, error) {
	at, err := cmdflag.ParseAt(f.at)
	if err != nil {
		return backup.Config{}, exit.With(exit.Usage, err)
	}
	return backup.Config{Source: f.from, At: at, As: f.as, Progress: progress(c.ErrOrStderr())}, nil
}

// progress prints every two seconds how much was read.
func progress(out io.Writer) chain.Progress {
	const every = 2 * time.Second
	next := time.Now().Add(every)
	return func(done, total int64) {
		if now := time.Now(); now.After(next) {
			next = now.Add(every)
			fmt.Fprintf(out, "read %d of %d MB\n", done>>20, total>>20)
		}
	}
}

func (f *flags) printChains(out io.Writer, all []backup.Chain) error {
	return f.print(out, struct {
		Checkpoints []backup.Chain `json:"checkpoints"`
	}{all}, func(w io.Writer) {
		fmt.Fprintln(w, "node\tboot\tbits\tfirst\tlast")
		for _, c := range all {
			first, last := backup.TimeText(c.First), backup.TimeText(c.Last)
			fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\n", c.Node, c.Boot, c.Bits, first, last)
		}
		for _, c := range all {
			printThinned(w, c)
		}
	})
}

// printThinned prints the most recent periods that have no checkpoints.
func printThinned(w io.Writer, c backup.Chain) {
	const most = 5
	gaps := c.Thinned
	if hidden := len(gaps) - most; hidden > 0 {
		fmt.Fprintf(w, "%s: %d earlier periods were thinned; -o json lists them\n", c.Node, hidden)
		gaps = gaps[hidden:]
	}
	for _, g := range gaps {
		fmt.Fprintf(w, "%s: thinned to free space: no checkpoint between %s and %s\n", c.Node, backup.TimeText(g.After), backup.TimeText(g.Before))
	}
}

func (f *flags) printRestored(out io.Writer, r backup.Restored) error {
	return f.print(out, r, func(w io.Writer) {
		fmt.Fprintf(w, "intact: fleet %s, %s, node %s, as of %s, %d rows, %d withheld\n",
			r.Fleet, r.Cluster, r.Node, backup.TimeText(r.Moment), r.Rows, r.Withheld)
		if len(r.Unread) > 0 {
			tables := strings.Join(r.Unread, ", ")
			fmt.Fprintf(w, "skipped tables that this Firebreak version does not know: %s\n", tables)
		}
	})
}

const listJSON = `
checkpoints | one object for each run of a node's process:
  node, boot, bits | the node's name, and two values that identify this run
  first, last | the earliest and the latest time that can be restored
  damage | truncated and missing files
  thinned | periods whose checkpoints were given up to free space:
    after, before | the checkpoints at its two ends, which can be restored
`

const restoredJSON = `
fleet, cluster, node | the fleet, cluster and node that the database came from
moment | time of the restored checkpoint
last | time of the latest checkpoint
rows, withheld | number of rows, and of records that were received but not applied
unread | tables that were not read, because this Firebreak version does not know them
`
