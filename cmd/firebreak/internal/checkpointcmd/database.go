package checkpointcmd

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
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
	f.addDatabase(c)
	c.Flags().StringVar(&f.to, "to", "", "path of the new file, or s3://BUCKET/NAME")
	cmdflag.Require(c, "to")
	return c
}

func discardCommand() *cobra.Command {
	var f flags
	c := &cobra.Command{
		Use: "discard --database FILE", Short: "Delete a node's pre-upgrade checkpoint",
		Long: `Delete the pre-upgrade checkpoint next to a node's database, to free its disk
space now. If you do not, the node deletes it after a day. You do not need to
stop the node. Without this checkpoint, you cannot return to the previous
version.`,
		Annotations: jsonhelp.Section(discardJSON),
		Example:     `  firebreak checkpoint discard --database /var/lib/firebreak/region/node.db`,
		Args:        cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			size, err := sqlite.DiscardFormer(f.database)
			if errors.Is(err, fs.ErrNotExist) {
				return exit.With(exit.NotFound, fmt.Errorf("there is no pre-upgrade checkpoint next to %s", f.database))
			}
			if err != nil {
				return err
			}
			return f.print(c.OutOrStdout(), struct {
				Database string `json:"database"`
				Bytes    int64  `json:"bytes"`
			}{f.database, size}, func(w io.Writer) {
				fmt.Fprintf(w, "%s: deleted its pre-upgrade checkpoint, %d bytes\n", f.database, size)
			})
		},
	}
	f.addDatabase(c)
	return c
}

// addDatabase adds the flags of the commands that work on a node's database.
func (f *flags) addDatabase(c *cobra.Command) {
	f.addOutput(c)
	c.Flags().StringVar(&f.database, "database", "", "the node's database file")
	cmdflag.Require(c, "database")
}

const createJSON = `
file, database | paths of the new checkpoint, and of the database that it was made from
bytes | size of the checkpoint
`

const discardJSON = `
database |
bytes | size of the deleted checkpoint
`
