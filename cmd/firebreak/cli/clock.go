package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
)

func (e *env) clockCommand() *cobra.Command {
	c := &cobra.Command{Use: "clock", Short: "The clock of shared tables"}
	c.AddCommand(e.withNodeFlags(&cobra.Command{
		Use: "reset", Short: "Do nothing: kept for scripts",
		Long: `Does nothing, and exits with 0, so that old scripts continue to work. After a host's
clock was wrong, set the clock; nothing else is necessary. Every write to a shared
row gets a timestamp above all timestamps that its node has seen. So the next write
wins, whatever the wrong clock has written.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return e.onAdmin(c.Context(), e.resetClock) },
	}))
	return c
}

func (e *env) resetClock(ctx context.Context, a adminpb.AdminServiceClient) error {
	r, err := a.ResetClock(ctx, &adminpb.ResetClockRequest{})
	if err != nil {
		return err
	}
	if e.format != formatTable {
		return e.json(struct {
			VoidAfter int64  `json:"void_after_unix_ms"`
			Again     uint64 `json:"again"`
		}{r.GetVoidAfterUnixMs(), r.GetAgain()})
	}
	_, err = fmt.Fprintln(e.out, "nothing to reset: the next write of a row wins, whatever a wrong clock has stamped")
	return err
}
