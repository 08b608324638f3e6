package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// Call is what a command does with a connection.
type Call func(context.Context, *Conn) error

// AskRouter calls the first router that answers, within the timeout.
func (c *Client) AskRouter(ctx context.Context, call Call) error {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	return c.StayWithRouter(ctx, call)
}

// StayWithRouter is AskRouter for a call that lasts: the timeout limits only the handshake.
func (c *Client) StayWithRouter(ctx context.Context, call Call) error {
	routers, err := c.Routers()
	if err != nil {
		return err
	}
	return c.AskFirst(ctx, Router, routers, call)
}

// AskNode calls the one node that Node returns, within the timeout.
func (c *Client) AskNode(ctx context.Context, role string, call Call) error {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	node, err := c.Node(role)
	if err != nil {
		return err
	}
	return c.Ask(ctx, role, node, call)
}

// Session calls the one region node that Node returns. The timeout limits only the handshake, so
// call sets a limit for each of its requests.
func (c *Client) Session(ctx context.Context, call Call) error {
	node, err := c.Node(Region)
	if err != nil {
		return err
	}
	return c.AskFirst(ctx, Region, []Endpoint{node}, call)
}

// AskGlobal calls the first global node that answers, within the timeout.
func (c *Client) AskGlobal(ctx context.Context, call Call) error {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	globals, err := c.Globals(ctx)
	if err != nil {
		return err
	}
	return c.needGlobal(call, func(call Call) error { return c.AskFirst(ctx, Global, globals, call) })
}

// needGlobal passes call to ask. It adds the remedy to the error if the router's global nodes are all silent.
func (c *Client) needGlobal(call Call, ask func(Call) error) error {
	reached := false
	err := ask(func(ctx context.Context, conn *Conn) error {
		reached = true
		return call(ctx, conn)
	})
	if reached || c.HasNode() || exit.Code(err) != exit.Unanswered || errors.Is(err, ErrNoGlobal) {
		return err
	}
	return fmt.Errorf("%w\nno global node answers, and this command needs one: start a global node first, and run the command again", err)
}

// AskFirst calls one endpoint after the other until one answers. It skips endpoints that are down
// or refuse the certificate. Any other result of call is final, including errors. So call must not
// print anything before it returns an error that means "down".
func (c *Client) AskFirst(ctx context.Context, role string, endpoints []Endpoint, call Call) error {
	var errs []error
	worst := exit.Unanswered
	for i, p := range endpoints {
		err := c.ask(ctx, role, p, handshakeTime(ctx, len(endpoints)-i, c.cfg.Timeout), call)
		if err == nil || !NoAnswer(err) || errors.Is(err, ErrExpired) {
			return err
		}
		if exit.Code(err) == exit.Denied {
			worst = exit.Denied
		}
		errs = append(errs, err)
	}
	if len(errs) == 0 {
		errs = append(errs, fmt.Errorf("cannot send the request: no %s is known", role))
	}
	return exit.With(worst, errors.Join(errs...))
}

// Ask calls one process, and refuses it unless it has the role. The timeout limits the handshake;
// only ctx limits the call.
func (c *Client) Ask(ctx context.Context, role string, p Endpoint, call Call) error {
	handshake := c.cfg.Timeout
	if at, ok := ctx.Deadline(); ok {
		handshake = min(handshake, time.Until(at))
	}
	return c.ask(ctx, role, p, handshake, call)
}

func (c *Client) ask(ctx context.Context, role string, p Endpoint, handshake time.Duration, call Call) error {
	conn, err := c.dial(ctx, p, handshake)
	if err != nil {
		return err
	}
	defer conn.close()
	if role != AnyRole && conn.At.Role != role {
		return exit.Usagef("%v is a %s, but this command needs a %s: name one with --node or --router, "+
			"or run the command where your fleet is saved, as on the host of 'firebreak init'", conn.At, conn.At.Role, role)
	}
	return conn.Explain(call(ctx, conn))
}

// maxParallel limits the calls that All has under way, and so its open sockets.
const maxParallel = 128

// All calls ask for all items at once and waits for them. It returns the results and the errors in
// the order of the items. An error stops no other call.
func All[T, R any](items []T, ask func(T) (R, error)) ([]R, []error) {
	return AllAtMost(maxParallel, items, ask)
}

// AllAtMost is All with at most limit calls under way.
func AllAtMost[T, R any](limit int, items []T, ask func(T) (R, error)) ([]R, []error) {
	results, errs := make([]R, len(items)), make([]error, len(items))
	var group errgroup.Group
	group.SetLimit(limit)
	for i, item := range items {
		group.Go(func() error {
			results[i], errs[i] = ask(item)
			return nil
		})
	}
	_ = group.Wait() // the errors are in errs
	return results, errs
}

// Explain converts an error from a server: it keeps the server's message
// and adds the exit code for its gRPC status. Errors that already have an exit
// code stay as they are.
func (c *Conn) Explain(err error) error {
	if _, concluded := errors.AsType[*exit.Error](err); err == nil || concluded {
		return err
	}
	if words := PlainError(err); words != err {
		return exit.With(exit.Code(err), &endpointError{c.At, words})
	}
	return err
}

// PlainError returns the message of a gRPC error without gRPC's prefix, with
// the exit code for its status.
func PlainError(err error) error {
	s, ok := status.FromError(err)
	if s.Message() == context.DeadlineExceeded.Error() { // the server gave no reason of its own
		return exit.With(exit.Unanswered, errors.New("the request timed out: raise --timeout to wait longer"))
	}
	if !ok || err == nil {
		return err
	}
	return exit.With(exit.Code(err), errors.New(s.Message()))
}

// NotFound returns the server's message with the exit code for "not found", if err has that gRPC
// status. It returns other errors as they are.
func NotFound(err error) error {
	if s := status.Convert(err); s.Code() == codes.NotFound {
		return exit.With(exit.NotFound, errors.New(s.Message()))
	}
	return err
}

// NoAnswer reports whether an error means that the endpoint did not answer, so
// that another one should be asked.
func NoAnswer(err error) bool {
	code := exit.Code(err)
	return code == exit.Unanswered || code == exit.Denied
}
