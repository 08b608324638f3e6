package checkpointcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/ops/data/backup"
)

func createCommand() *cobra.Command {
	var f flags
	c := &cobra.Command{
		Use: "create --database FILE --to FILE", Short: "Write a checkpoint of a database to a new file",
		Long: `Write a consistent checkpoint of a node's database to a new file. The node may
be running. Litestream is not needed.`,
		Annotations: jsonhelp.Section(createJSON),
		Example:     `  firebreak checkpoint create --database /var/lib/firebreak/region/node.db --to backup.db`,
		Args:        cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			size, err := backup.Create(c.Context(), f.database, f.to)
			if err != nil {
				return err
			}
			return f.print(c.OutOrStdout(), struct {
				File     string `json:"file"`
				Database string `json:"database"`
				Bytes    int64  `json:"bytes"`
			}{f.to, f.database, size}, func(w io.Writer) {
				fmt.Fprintf(w, "%s: a checkpoint of %s, %d bytes\n", f.to, f.database, size)
			})
		},
	}
	cmdflag.Output(c, &f.output, "table", "json")
	c.Flags().StringVar(&f.database, "database", "", "the node's database file")
	c.Flags().StringVar(&f.to, "to", "", "path of the new file, or s3://BUCKET/NAME")
	cmdflag.Require(c, "database", "to")
	return c
}

const createJSON = `
file, database | paths of the new checkpoint, and of the database that it was made from
bytes | size of the checkpoint
`
