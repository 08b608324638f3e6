package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// rosterCommand returns the commands that change the roster for a role: edge, router or global.
func rosterCommand(e *env, role, example string) *cobra.Command {
	noun, note := role, ""
	if role == trouble.RoleGlobal {
		noun = "global node"
		note = "\n\nThis is for a global node that the others have never known. For any other, use\n'worker evict'."
	}
	c := &cobra.Command{Use: role, Short: "Take " + noun + "s out of the roster"}
	c.AddCommand(e.withTargetFlags(&cobra.Command{
		Use: "forget NAME", Short: "Stop expecting one that will not come back",
		Long: `Stop expecting one that will not come back, so that its silence is no trouble any more.
NAME is the name in its certificate. One router is told, and tells the others. If the
` + noun + ` comes back after all, it is expected again.` + note + `

Exit code 1: it runs. 3: it is not expected.`,
		Example: "  firebreak " + role + " forget " + example,
		Args:    cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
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
		case codes.Unimplemented:
			return exit.With(exit.Failed, fmt.Errorf("%v keeps no roster: upgrade it", conn.At))
		}
		return err
	})
	if err != nil {
		return err
	}
	return e.print(forgotten{role, name}, e.line("%s %s is no longer expected", role, name))
}

// forgotten is the answer of forget.
type forgotten struct {
	Role string `json:"role"`
	Name string `json:"name"`
}
