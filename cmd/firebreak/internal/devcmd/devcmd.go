// Package devcmd has the flags, the help and the tables of `firebreak dev` and its subcommands.
// Package internal/dev/session does the work.
package devcmd

import (
	"encoding/json"
	"io"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/checkpointcmd"
	"github.com/firebreak-dev/firebreak/internal/dev/session"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/data/backup"
)

// Command returns `firebreak dev`. Version is that of this binary. Ctrl-C ends the command's
// context.
func Command(version string) *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a complete fleet on this machine",
		Long:  devHelp,
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := f.parse(givenIn(cmd.Flags()))
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			return session.Run(cmd.Context(), attach(cfg, cmd, version))
		},
	}
	f.register(cmd.Flags())
	cmd.AddCommand(ctlCommand(), compareCommand(version), upgradeCommand(version))
	return cmd
}

// attach adds to a configuration what no flag gives: the command's streams, and this program.
func attach(cfg session.Config, cmd *cobra.Command, version string) session.Config {
	cfg.Out, cfg.Progress = cmd.OutOrStdout(), cmd.ErrOrStderr()
	cfg.Version, cfg.CheckpointChild, cfg.Restore = version, checkpointcmd.ChildCommand(), backup.RestoreForReseed
	return cfg
}

func writeJSON(w io.Writer, v any) error {
	out := json.NewEncoder(w)
	out.SetIndent("", "  ")
	return out.Encode(v)
}
