package cli

import (
	"context"
	"errors"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// rosterCommand returns the commands that change the roster for a role: edge, router or global.
func rosterCommand(e *env, role, example string) *cobra.Command {
	noun, note := role, ""
	if role == alarm.RoleGlobal {
		noun = "global node"
		note = "\n\nUse this only for a global node that the other global nodes have never seen.\n'firebreak leave' removes any global node."
	}
	c := &cobra.Command{Use: role, Short: "Remove dead " + noun + "s from the list of expected processes"}
	c.AddCommand(e.withTargetFlags(&cobra.Command{
		Use: "forget NAME", Short: "Remove a dead " + noun + " from the roster",
		Long: `Remove a permanently stopped process from the roster, the list of processes that
should run. Its absence then no longer raises an alarm.

NAME is the name in its certificate. The command tells one router, which tells
the others. If the process does come back, it is added to the roster again.` + note + `

Exits with 1 if the process is running, and with 3 if it is not in the roster.`,
		Annotations: jsonhelp.Section(forgetJSON),
		Example:     "  firebreak " + role + " forget " + example,
		Args:        cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error { return forget(c.Context(), e, role, args[0]) },
	}, aRouter))
	return c
}

func forget(ctx context.Context, e *env, role, name string) error {
	err := e.client.AskRouter(ctx, func(ctx context.Context, conn *client.Conn) error {
		_, err := conn.Router().Forget(ctx, &routerpb.ForgetRequest{Role: role, Name: name})
		switch s := status.Convert(err); s.Code() {
		case codes.NotFound:
			return exit.With(exit.NotFound, errors.New(s.Message()))
		case codes.FailedPrecondition:
			return exit.With(exit.Failed, errors.New(s.Message()))
		}
		return err
	})
	if err != nil {
		return err
	}
	return e.print(forgotten{role, name}, e.line("%s %s is no longer expected to run", role, name))
}

// forgotten is the answer of forget.
type forgotten struct {
	Role string `json:"role"`
	Name string `json:"name"`
}

const forgetJSON = `
role, name | the process that was removed from the roster
`
