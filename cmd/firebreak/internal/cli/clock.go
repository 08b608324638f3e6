package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
)

func clockCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "clock", Short: "Obsolete: kept for old scripts"}
	c.AddCommand(e.withNodeFlags(&cobra.Command{
		Use: "reset", Short: "Do nothing (kept for old scripts)",
		Long: `Do nothing and exit with 0, so that old scripts continue to work.

If a host's clock was wrong, correct the clock; nothing else is necessary. Every
write to a shared row gets a timestamp above all timestamps that its node has
seen, so the next write always wins.`,
		Annotations: jsonhelp.Section("void_after_unix_ms, again | obsolete; kept for old scripts"),
		Example:     "  firebreak clock reset --node iad/iad-1",
		Args:        cobra.NoArgs,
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
					e.line("nothing to reset: a new write replaces a row even if the row was written with a wrong clock"))
			})
		},
	}))
	return c
}
