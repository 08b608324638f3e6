package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/data/backup"
	"github.com/firebreak-dev/firebreak/internal/ops/data/tablerepair"
)

func restoreCommand(e *env) *cobra.Command {
	var cfg tablerepair.Config
	var at string
	c := e.withNodeFlags(&cobra.Command{
		Use:   "restore TABLE... --at TIME",
		Short: "Return your tables to an earlier moment, from a checkpoint",
		Long: `Return your tables to an earlier moment. Run it on a host of the region, or name
a node with --node. That node reads its last checkpoint at or before --at, and
writes the rows that differ. They replicate like any write. No process restarts,
and no machine, drain or host changes.

Without --yes, this is a preview: it prints what would change, and the command
that does it. Deleted rows return, and changed rows get their earlier values,
even if the change was a good one. Newer rows stay, unless you add
--delete-newer. A restore first waits for a new checkpoint, and prints the
command that returns to it. A node that was behind at --at refuses, and names
another node, unless you add --allow-missed.

The restore is not atomic. If it is interrupted, run it again. The node needs
free disk space for one more copy of its database. To find the moment, see
docs/runbooks/bad-data.md. If a region has lost its disks, use
'firebreak region restore' instead.

Exits with 3 if there is no such table or checkpoint. Exits with 4 if rows are
left out: the table refuses them, or only another worker may write them.`,
		Annotations: jsonhelp.Section(restoreTablesJSON),
		Example: `  firebreak restore flags --at 10m
  firebreak restore flags plans --at 2026-11-25T13:00:00Z --node iad/iad-1 --yes`,
		Args: cobra.MinimumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) (err error) {
			cfg.Tables = args
			if cfg.At, err = cmdflag.ParsePast(at, time.Now()); err != nil {
				return exit.With(exit.Usage, err)
			}
			result, err := tablerepair.Run(c.Context(), e.client, cfg)
			if err != nil {
				return err
			}
			again := slices.Concat([]string{"restore"}, args, restoreTarget(c.Flags()))
			if cfg.AllowMissed {
				again = append(again, "--allow-missed")
			}
			return cmp.Or(e.print(result, func() error { return printRepair(&e.printer, result, again, cfg.From) }), result.Err())
		},
	})
	f := c.Flags()
	f.StringVar(&at, "at", "", "the moment: a time such as 2026-11-25T13:00:00Z, or how long ago, such as 10m")
	f.BoolVar(&cfg.Write, "yes", false, "write the rows; without it, nothing changes")
	f.BoolVar(&cfg.DeleteNewer, "delete-newer", false, "also delete the rows that were added after the checkpoint")
	f.BoolVar(&cfg.AllowMissed, "allow-missed", false, "use the checkpoint even if it lacks writes from before --at")
	f.StringVar(&cfg.From, "from", "",
		"location of the checkpoints, as the node reaches it: a directory, or s3://BUCKET/PREFIX (default: its checkpoint.dir)")
	cmdflag.Require(c, "at")
	return c
}

// restoreTarget returns the given flags that choose the node.
func restoreTarget(flags *pflag.FlagSet) (words []string) {
	for _, name := range []string{"node", "socket", "context", "dev", "cert", "key", "ca"} {
		if f := flags.Lookup(name); f.Changed {
			words = append(words, "--"+name, f.Value.String())
		}
	}
	return words
}

// printRepair prints a result, and the next command. again is the command without a moment and --from.
func printRepair(p *printer, r tablerepair.Result, again []string, from string) error {
	fmt.Fprintf(p.out, "Checkpoint of %s from %s:\n", printable.Line(r.CheckpointOf), backup.TimeText(r.Moment))
	if err := p.values([]string{"TABLE", "ROWS", "EFFECT", "SUCH AS"}, repairRows(r)); err != nil {
		return err
	}
	for _, t := range r.Tables {
		if t.Missed > 0 {
			fmt.Fprintln(p.out, printable.Line(fmt.Sprintf("%s had %d or more changes between %s and your time. The checkpoint lacks them.",
				t.Table, t.Missed, backup.TimeText(t.MissedSince))))
		}
		if len(t.AddedColumns) > 0 {
			fmt.Fprintln(p.out, printable.Line(fmt.Sprintf("%s has newer columns (%s): rows keep those values, and rows that return get the defaults.",
				t.Table, strings.Join(t.AddedColumns, ", "))))
		}
		if len(t.DroppedColumns) > 0 {
			fmt.Fprintln(p.out, printable.Line(fmt.Sprintf("%s has lost columns (%s): they are not restored.", t.Table, strings.Join(t.DroppedColumns, ", "))))
		}
	}
	undo := slices.Concat(again, []string{"--at", backup.TimeText(r.UndoAt)}) // from the node's own checkpoints
	if slices.ContainsFunc(r.Tables, func(t tablerepair.Table) bool { return t.Returned.Count > 0 }) {
		undo = append(undo, "--delete-newer")
	}
	if from != "" {
		again = slices.Concat(again, []string{"--from", from})
	}
	command := func(flags ...string) string {
		return fleet.Command(slices.Concat(again, []string{"--at", backup.TimeText(r.Moment)}, flags)...)
	}
	switch {
	case r.Writes() == 0 && !r.DeleteNewer && slices.ContainsFunc(r.Tables, func(t tablerepair.Table) bool { return t.Newer.Count > 0 }):
		fmt.Fprintln(p.out, "Nothing to write. If the newer rows are bad, add --delete-newer.")
	case r.Writes() == 0:
		fmt.Fprintln(p.out, "Nothing to write. If bad rows are left, choose an earlier moment.")
	case r.Written && r.UndoAt.IsZero():
		fmt.Fprintf(p.out, "Restored %d rows. This node cannot undo that, because it could not make a checkpoint first.\n", r.Writes())
	case r.Written:
		fmt.Fprintf(p.out, "Restored %d rows. To preview how to undo that:\n  %s\n", r.Writes(), fleet.Command(undo...))
	case r.DeleteNewer:
		fmt.Fprintf(p.out, "Nothing has changed. To restore:\n  %s\n", command("--delete-newer", "--yes"))
	default:
		fmt.Fprintf(p.out, "Nothing has changed. To restore:\n  %s\n", command("--yes"))
	}
	return nil
}

// repairRows returns one line for each table and effect.
func repairRows(r tablerepair.Result) (rows [][]string) {
	returned, changed, deleted := "would return", "would change back", "newer, would be deleted"
	if r.Written {
		returned, changed, deleted = "returned", "changed back", "newer, deleted"
	}
	newer := "newer, kept"
	if r.DeleteNewer {
		newer = deleted
	}
	for _, t := range r.Tables {
		add := func(effect string, of tablerepair.Rows) {
			rows = append(rows, []string{t.Table, fmt.Sprint(of.Count), effect, cmp.Or(strings.Join(of.Keys, "; "), "-")})
		}
		add(returned, t.Returned)
		add(changed, t.Changed)
		add(newer, t.Newer)
		add("unchanged", tablerepair.Rows{Count: t.Unchanged})
	}
	return rows
}

const restoreTablesJSON = `
node | the node that compared and wrote
checkpoint_of, moment | the node that made the checkpoint, and its time
written | false for a preview
delete_newer | whether newer rows are deleted
undo_at | the value of --at that undoes the restore; absent if nothing was written, or no checkpoint could be made
tables | one object for each table:
  table |
  returned | rows that only the checkpoint had
  changed | rows that had other values in the checkpoint
  newer | rows that the checkpoint lacks
  refused, refused_why | rows that the table did not accept, and the first reason
    count, keys | in each of these four: the number of rows, and some primary keys
  unchanged | number of rows that were equal
  added_columns, dropped_columns | changes of the table since the checkpoint
  other_workers | in an owned table: other workers whose rows differ
  missed, missed_since | the checkpoint lacks at least so many changes from before --at; time of the oldest
`
