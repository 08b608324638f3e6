// Package appstate reads an app through a watch inside the router, so the HTTP API and Lookup see the
// same machines as a proxy. It also makes the pool that Lookup returns.
package appstate

import (
	"context"
	"io"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/httpapi"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Router is the part of the router's API that this package calls.
type Router interface {
	Watch(routerv1.RouterService_WatchServer) error
}

// Follow watches an app, or fleet.AllApps, and calls tell for each message, until ctx ends or tell returns an
// error. It returns that error.
func Follow(ctx context.Context, r Router, app string, hello *routerv1.WatchHello, tell func(*routerv1.WatchResponse) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s := &localWatch{ServerStream: httpapi.ServerStream{Ctx: ctx}, requests: []*routerv1.WatchRequest{
		{Part: &routerv1.WatchRequest_Hello{Hello: hello}},
	}}
	if app != fleet.AllApps {
		s.requests = append(s.requests, &routerv1.WatchRequest{Part: &routerv1.WatchRequest_AddApp{AddApp: app}})
	}
	s.send = func(resp *routerv1.WatchResponse) error {
		err := tell(resp)
		if err != nil {
			cancel(err) // ends Recv, which waits for ctx
		}
		return err
	}
	err := r.Watch(s)
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	return err
}

// localWatch implements the server side of a watch stream, for a client in this process.
type localWatch struct {
	httpapi.ServerStream
	requests []*routerv1.WatchRequest
	send     func(*routerv1.WatchResponse) error
}

func (s *localWatch) Recv() (*routerv1.WatchRequest, error) {
	if len(s.requests) > 0 {
		next := s.requests[0]
		s.requests = s.requests[1:]
		return next, nil
	}
	<-s.Ctx.Done()
	return nil, io.EOF
}

func (s *localWatch) Send(resp *routerv1.WatchResponse) error { return s.send(resp) }
