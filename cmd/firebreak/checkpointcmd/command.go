// Package checkpointcmd implements `firebreak checkpoint`, which lists,
// verifies and restores copies of databases.
package checkpointcmd

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/child"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/backup"
)

// flags holds the flags of all subcommands.
type flags struct {
	from                                  backup.Source
	at, to, as, database, scratch, output string
}

// Command returns `firebreak checkpoint`.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use: "checkpoint", Short: "List, make, verify and restore copies of a node's database", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(listCommand(), createCommand(), verifyCommand(), restoreCommand(), drillCommand(),
		discardCommand(), copyCommand())
	return c
}

// ChildCommand returns the arguments with which a checkpoint.Supervisor runs
// this binary as its child.
func ChildCommand() []string { return []string{"checkpoint", "child"} }

// DrillCommand returns the arguments with which a checkpoint.Supervisor runs
// this binary for a drill.
func DrillCommand() []string { return []string{"checkpoint", "drill", "-o", "json"} }

func (f *flags) addOutput(c *cobra.Command) {
	c.Flags().StringVarP(&f.output, "output", "o", "table", "table or json")
}

func (f *flags) print(out io.Writer, v any, table func(w io.Writer)) error {
	switch f.output {
	case "json":
		return json.NewEncoder(out).Encode(v)
	case "table":
		w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
		table(w)
		return w.Flush()
	}
	return exit.With(exit.Usage, fmt.Errorf("output %q: want table or json", f.output))
}

// copyCommand is the hidden command that a checkpoint.Supervisor runs.
func copyCommand() *cobra.Command {
	return &cobra.Command{
		Use: "child", Hidden: true, Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			_ = os.WriteFile("/proc/self/comm", []byte("firebreak"), 0) // top would show the name of /proc/self/exe
			syscall.Umask(0o077)                                        // only the owner may read the copies
			signal.Ignore(syscall.SIGPIPE)                              // keep copying after the parent has died
			log := slog.New(slog.NewTextHandler(c.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelWarn}))
			return child.Copy(c.Context(), c.InOrStdin(), c.OutOrStdout(), log)
		},
	}
}
