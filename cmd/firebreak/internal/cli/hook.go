package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/host/system/journal"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/reboot"
)

// hookCommand has the commands of the units firebreak-boot and firebreak-shutdown, and one of deploy.
func hookCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "hook", Short: "Commands that systemd and deploy run", Hidden: true}
	shutdown := func(ctx context.Context, node reboot.Node) (string, error) {
		return reboot.BeforeShutdown(ctx, node, reboot.SystemState)
	}
	c.AddCommand(
		oneHook(e, "boot", "Wait until the machines of this host's last boot get no traffic", reboot.AfterBoot),
		oneHook(e, "shutdown", "Take the traffic from this host's machines, if the system shuts down", shutdown),
		connectionsHook(e),
	)
	return c
}

// oneHook returns a command that logs the line or error of run, and always succeeds. A failed unit
// would only mark the system as degraded: the node's own alarms report a node that is down.
func oneHook(e *env, name, short string, run func(context.Context, reboot.Node) (string, error)) *cobra.Command {
	var file string
	c := &cobra.Command{
		Use: name, Short: short, Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			var line string
			node, err := reboot.NodeOf(file)
			if err == nil {
				line, err = run(c.Context(), node)
			}
			out := e.err
			if err != nil {
				out = journal.At(journal.Warning, out)
				line = "warning: " + strings.ReplaceAll(err.Error(), "\n", "; ")
			}
			fmt.Fprintln(out, line)
			return nil
		},
	}
	c.Flags().StringVarP(&file, "config", "c", "", "the configuration file of the worker daemon")
	_ = c.MarkFlagRequired("config") // fails only for an unknown flag
	return c
}
