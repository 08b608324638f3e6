package cli

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/data/backup"
	"github.com/firebreak-dev/firebreak/internal/ops/data/regionrestore"
)

func regionRestoreCommand(e *env) *cobra.Command {
	cfg := regionrestore.Config{Note: e.note}
	c := e.withTargetFlags(&cobra.Command{
		Use:   "restore REGION",
		Short: "Restore a region that has lost its disks, from its checkpoints",
		Long: `Restore a region that has lost its disks, from its checkpoints. First start its
nodes, or join new hosts. The nodes read the newest checkpoint of every host,
and add what their databases lack. Later writes and deletions stay, and you can
repeat the command. Each node needs free disk space for one more copy of its
database. Local (unreplicated) tables are not restored.

Checkpoints from before the last reseed are skipped. If the nodes do not know of
that reseed, because the global nodes were lost too, they restart once. To
return a table to an earlier moment, use 'firebreak restore'. If no router knows
the region, name any of its nodes with --node.

Exits with 3 if no checkpoint has anything that the region lacks, and with 4 if
one is damaged. Everything before the damage is still restored, and an alarm
stays until you accept the loss or restart the node.`,
		Annotations: jsonhelp.Section(restoreJSON),
		Example: `  firebreak region restore iad
  firebreak region restore iad --from s3://backups/iad`,
		Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			cfg.Region = args[0]
			if err := fleet.Region(cfg.Region).Check(); err != nil {
				return exit.With(exit.Usage, err)
			}
			result, err := regionrestore.Run(c.Context(), e.client, cfg)
			if err != nil {
				return err
			}
			return cmp.Or(e.print(result, func() error { return printRestored(&e.printer, result) }), result.Err())
		},
	}, aRouter|aNode)
	c.Flags().StringVar(&cfg.From, "from", "",
		"location of the checkpoints, as the nodes reach it: a directory, or s3://BUCKET/PREFIX (default: each node's checkpoint.dir)")
	c.Flags().StringVar(&cfg.Of, "of", "", "restore only this node's checkpoint, even if the node was removed")
	return c
}

func printRestored(p *printer, r regionrestore.Result) error {
	var rows [][]string
	for _, c := range r.Checkpoints {
		result := "nothing new"
		if c.Added {
			result = "restored"
		} else if c.Moment.IsZero() {
			result = "damaged"
		}
		rows = append(rows, []string{c.Node, backup.TimeText(c.Moment), result})
	}
	if len(rows) == 0 {
		return nil
	}
	return p.table([]string{"CHECKPOINT OF", "AS OF", "RESULT"}, rows)
}

const restoreJSON = `
region |
checkpoints | one object for each checkpoint that was read:
  node | the node that made it
  moment | its time; absent if nothing could be restored
  added | whether it had changes that the reading node lacked
  damage | why a later moment could not be restored
`
