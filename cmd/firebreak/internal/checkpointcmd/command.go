// Package checkpointcmd implements `firebreak checkpoint`, which lists,
// verifies and restores checkpoints of databases.
package checkpointcmd

import (
	"encoding/json"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/writer"
	"github.com/firebreak-dev/firebreak/internal/ops/data/backup"
)

// flags holds the flags of all subcommands.
type flags struct {
	from                                  backup.Source
	at, to, as, database, scratch, output string
}

// Command returns `firebreak checkpoint`.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use: "checkpoint", Short: "List, create, verify and restore checkpoints (database backups)", Args: cobra.NoArgs,
		Long: `List, create, verify and restore checkpoints, the backups of a node's database.
A node writes them continuously to the location in its configuration key
checkpoint.dir: a directory, or s3://BUCKET/PREFIX. You can restore any
checkpoint of the last hour, and one per half minute of the last day.

An S3 address accepts parameters, as in
s3://backups/iad?endpoint=https://s3.example.net&style=path:

    endpoint     URL of the storage (default: $AWS_ENDPOINT_URL_S3,
                 $AWS_ENDPOINT_URL, or Amazon)
    region       region of the bucket (default: $AWS_REGION)
    style        host or path: where requests name the bucket (default: host
                 for Amazon, otherwise path)
    credentials  an AWS credentials file with a [default] section, or "role"
                 for the instance's role (default: $AWS_ACCESS_KEY_ID and
                 $AWS_SECRET_ACCESS_KEY, or ~/.aws)
    encryption   AES256, or aws:kms together with the parameter key
                 (default: the bucket's setting)

The credentials must allow listing the bucket, and reading, writing and deleting
objects. For a private certificate authority, set $AWS_CA_BUNDLE.

To restore a region that has lost its disks, use 'firebreak region restore'. To
return it to an earlier moment, use 'firebreak region reseed'.
docs/guides/checkpoints.md has the details.`,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(listCommand(), createCommand(), verifyCommand(), restoreCommand(), drillCommand(),
		copyCommand())
	return c
}

// ChildCommand returns the arguments with which a checkpoint.Supervisor runs
// this binary as its child.
func ChildCommand() []string { return []string{"checkpoint", "child"} }

// DrillCommand returns the arguments with which a checkpoint.Supervisor runs
// this binary for a drill.
func DrillCommand() []string { return []string{"checkpoint", "drill", "-o", "json"} }

func (f *flags) print(out io.Writer, v any, table func(w io.Writer)) error {
	if f.output == "json" {
		return json.NewEncoder(out).Encode(v)
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	table(w)
	return w.Flush()
}

// copyCommand is the hidden command that a checkpoint.Supervisor runs.
func copyCommand() *cobra.Command {
	return &cobra.Command{
		Use: "child", Hidden: true, Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			_ = os.WriteFile("/proc/self/comm", []byte("firebreak"), 0) // top would show the name of /proc/self/exe
			syscall.Umask(0o077)                                        // only the owner may read the checkpoints
			signal.Ignore(syscall.SIGPIPE)                              // keep copying after the parent has died
			log := slog.New(slog.NewTextHandler(c.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelWarn}))
			return writer.Copy(c.Context(), c.InOrStdin(), c.OutOrStdout(), log)
		},
	}
}
