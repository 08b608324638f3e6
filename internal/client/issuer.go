package client

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

var errNoIssuer = errors.New("it runs an earlier release, which issues no certificates")

// AskIssuer calls the first global node that answers and has an issuer, within the timeout.
func (c *Client) AskIssuer(ctx context.Context, call Call) error {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	globals, err := c.Globals(ctx)
	if err != nil {
		return err
	}
	if len(globals) == 0 {
		return exit.With(exit.Unanswered, errors.New("the router knows no global node yet: try again, or name one with --node"))
	}
	old := 0
	err = c.AskFirst(ctx, Global, globals, func(ctx context.Context, conn *Conn) error {
		err := call(ctx, conn)
		if status.Code(err) != codes.Unimplemented {
			return err
		}
		old++
		return exit.With(exit.Unanswered, &endpointError{conn.At, errNoIssuer})
	})
	if old == len(globals) {
		return exit.With(exit.Failed, fmt.Errorf("%w\nupgrade a global node to this release, and try again", err))
	}
	return err
}
