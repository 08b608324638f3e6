package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/client"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
)

func clockCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "clock", Short: "The clock of shared tables"}
	c.AddCommand(e.withNodeFlags(&cobra.Command{
		Use: "reset", Short: "Do nothing: kept for scripts",
		Long: `Does nothing, and exits with 0, so that old scripts continue to work. After a host's
clock was wrong, set the clock; nothing else is necessary. Every write to a shared
row gets a timestamp above all timestamps that its node has seen. So the next write
wins, whatever the wrong clock has written.`,
		Example: "  firebreak clock reset --node iad/iad-1",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return e.client.AskNode(c.Context(), client.AnyRole, func(ctx context.Context, conn *client.Conn) error {
				r, err := conn.Admin().ResetClock(ctx, &adminpb.ResetClockRequest{})
				if err != nil {
					return err
				}
				return e.print(struct {
					VoidAfter int64  `json:"void_after_unix_ms"`
					Again     uint64 `json:"again"`
				}{r.GetVoidAfterUnixMs(), r.GetAgain()},
					e.line("nothing to reset: the next write of a row wins, whatever a wrong clock has stamped"))
			})
		},
	}))
	return c
}
