package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// ErrNoGlobal says that there is no global node to ask.
var ErrNoGlobal = exit.With(exit.Unanswered,
	errors.New("the router knows no global node: try again, or give a global node's address with --node"))

// AskIssuer calls the first global node that answers, within the timeout.
func (c *Client) AskIssuer(ctx context.Context, call Call) error {
	return c.AskIssuerBesides(ctx, "", call)
}

// AskIssuerBesides is AskIssuer, but asks the global node with a name last. A node that is to be
// revoked may be broken or stolen, and keep its revocation to itself.
func (c *Client) AskIssuerBesides(ctx context.Context, name string, call Call) error {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	globals, err := c.Globals(ctx)
	if exit.Code(err) == exit.Unanswered {
		return fmt.Errorf("%w\nto reach a global node without a router, give its address with --node", err)
	} else if err != nil {
		return err
	}
	if i := slices.IndexFunc(globals, func(e Endpoint) bool { return e.Name == name }); i >= 0 {
		globals = slices.Concat(globals[:i], globals[i+1:], globals[i:i+1])
	}
	return c.needGlobal(call, func(call Call) error { return c.AskIssuerAmong(ctx, globals, call) })
}

// AskIssuerAmong is AskFirst for global nodes. It returns ErrNoGlobal if there are none.
func (c *Client) AskIssuerAmong(ctx context.Context, globals []Endpoint, call Call) error {
	if len(globals) == 0 {
		return ErrNoGlobal
	}
	return c.AskFirst(ctx, Global, globals, call)
}

// Operator returns the certificate of a command that cannot do without one.
func (c *Client) Operator() (*identity.Source, error) {
	source, err := c.Identity()
	if err == nil && source == nil {
		err = exit.Usagef("this command needs an operator's certificate: " +
			"run it where 'firebreak init' ran, or give --router, --cert, --key and --ca")
	}
	return source, err
}
