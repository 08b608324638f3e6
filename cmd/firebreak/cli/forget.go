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
func (e *env) rosterCommand(role string) *cobra.Command {
	noun, note := role, ""
	if role == trouble.RoleGlobal {
		noun, note = "global node", "\n\nThis is for a global node that the others have never known. For any other, use\n'worker evict'."
	}
	c := &cobra.Command{Use: role, Short: "Take " + noun + "s out of the roster"}
	c.AddCommand(e.withTargetFlags(&cobra.Command{
		Use: "forget NAME", Short: "Stop expecting one that will not come back",
		Long: `Stop expecting one that will not come back, so that its silence is no trouble any more.
NAME is the name in its certificate. One router is told, and tells the others. If the
` + noun + ` comes back after all, it is expected again.` + note + `

Exit code 1: it runs. 3: it is not expected.`,
		Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error { return e.forget(c.Context(), role, args[0]) },
	}, aRouter))
	return c
}

func (e *env) forget(ctx context.Context, role, name string) error {
	ctx, cancel := context.WithTimeout(ctx, e.client.Timeout())
	defer cancel()
	routers, err := e.client.Routers()
	if err != nil {
		return err
	}
	err = e.client.AskFirst(ctx, client.Router, routers, func(ctx context.Context, conn *client.Conn) error {
		p := conn.At
		_, err := conn.Router().Forget(ctx, &routerpb.ForgetRequest{Role: role, Name: name})
		switch s := status.Convert(err); s.Code() {
		case codes.NotFound:
			return exit.With(exit.NotFound, errors.New(s.Message()))
		case codes.FailedPrecondition:
			return exit.With(exit.Failed, errors.New(s.Message()))
		case codes.Unimplemented:
			return exit.With(exit.Failed, fmt.Errorf("%v keeps no roster: upgrade it", p))
		}
		return err
	})
	if err != nil {
		return err
	}
	if e.format != formatTable {
		return e.json(forgotten{role, name})
	}
	_, err = fmt.Fprintf(e.out, "%s %s is no longer expected\n", role, name)
	return err
}

// forgotten is the answer of forget.
type forgotten struct {
	Role string `json:"role"`
	Name string `json:"name"`
}
