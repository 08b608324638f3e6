package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/printable"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// canaryAnswer is the answer of the canary commands. They ask every router,
// because each router has its own holds.
type canaryAnswer struct {
	Routers  []*canaryRouter `json:"routers"`
	Complete bool            `json:"complete"` // the list of routers is known, and each one has answered

	errs []error // why it is not complete
}

// canaryRouter is what one router answered.
type canaryRouter struct {
	Name     string   `json:"name"` // empty if it is unknown
	Address  string   `json:"address"`
	Error    string   `json:"error,omitempty"`
	Older    bool     `json:"older,omitempty"` // its release has no canaries
	Off      bool     `json:"off,omitempty"`
	Done     string   `json:"done,omitempty"` // denied or released
	Holds    []hold   `json:"holds"`          // with Done: those that it concerns, as they were; else all
	Canaries []canary `json:"canaries,omitempty"`

	err      error
	peers    []client.Endpoint // the routers that it knows
	peersErr error
}

func (r *canaryRouter) String() string { return cmp.Or(r.Name, r.Address) }

// canaryCall makes the request of a command to one router, and stores the answer in r.
type canaryCall func(ctx context.Context, router routerpb.RouterServiceClient, r *canaryRouter) error

// askAllRouters calls the given routers, and then the other routers that these know. Each
// of the two rounds has the whole timeout, so a router that hangs keeps the request from no
// other. It fails only if no router answers.
func (e *env) askAllRouters(ctx context.Context, call canaryCall) (canaryAnswer, error) {
	given, err := e.client.Routers()
	if err != nil {
		return canaryAnswer{}, err
	}
	var a canaryAnswer
	e.askRouters(ctx, a.add(given), call, true)
	var peers []client.Endpoint
	var peersErr error
	for _, r := range a.Routers {
		peers, peersErr = append(peers, r.peers...), cmp.Or(peersErr, r.peersErr)
	}
	e.askRouters(ctx, a.add(peers), call, false)
	code := exit.Unanswered
	for _, r := range a.Routers {
		if r.err == nil {
			continue
		}
		r.Error = r.err.Error()
		a.errs = append(a.errs, errors.New(printable.Line(r.Error)))
		if code == exit.Unanswered {
			code = exit.Code(r.err)
		}
	}
	if len(a.errs) == len(a.Routers) {
		return a, exit.With(code, cmp.Or(errors.Join(a.errs...), errors.New("there is no router to ask")))
	}
	if len(peers) == 0 && peersErr != nil {
		a.errs = append(a.errs, fmt.Errorf("the other routers are unknown, so name each with --router: %w", peersErr))
	}
	a.Complete = len(a.errs) == 0
	return a, nil
}

// add adds the routers whose address and name are new, and returns them.
func (a *canaryAnswer) add(routers []client.Endpoint) []*canaryRouter {
	known := len(a.Routers)
	for _, p := range routers {
		same := func(r *canaryRouter) bool { return r.Address == p.Address || p.Name != "" && r.Name == p.Name }
		if i := slices.IndexFunc(a.Routers, same); i >= 0 {
			a.Routers[i].Name = cmp.Or(a.Routers[i].Name, p.Name)
		} else {
			a.Routers = append(a.Routers, &canaryRouter{Name: p.Name, Address: p.Address, Holds: []hold{}})
		}
	}
	return a.Routers[known:]
}

// askRouters calls routers concurrently. With withPeers, it also asks each for the routers
// that it knows.
func (e *env) askRouters(ctx context.Context, routers []*canaryRouter, call canaryCall, withPeers bool) {
	ctx, cancel := context.WithTimeout(ctx, e.client.Timeout())
	defer cancel()
	var all sync.WaitGroup
	for _, r := range routers {
		all.Go(func() {
			at := client.Endpoint{Name: r.Name, Address: r.Address}
			r.err = e.client.Ask(ctx, client.Router, at, func(ctx context.Context, conn *client.Conn) error {
				p := conn.At
				router := conn.Router()
				r.Name = p.Name
				err := call(ctx, router, r)
				if status.Code(err) == codes.Unimplemented {
					r.Older, err = true, nil
				}
				if withPeers {
					r.peers, r.peersErr = routersKnownTo(ctx, router)
					r.peersErr = conn.Explain(r.peersErr)
				}
				return err
			})
		})
	}
	all.Wait()
}

// routersKnownTo returns the routers in a router's description of the fleet.
func routersKnownTo(ctx context.Context, router routerpb.RouterServiceClient) (out []client.Endpoint, err error) {
	reply, err := router.Fleet(ctx, &routerpb.FleetRequest{})
	for _, p := range reply.GetProcesses() {
		if p.GetRole() != "router" || p.GetAddress() == "" {
			continue
		}
		peer := client.Endpoint{Address: p.GetAddress()}
		if p.GetName() != p.GetAddress() { // the address stands in for an unknown name
			peer.Name = p.GetName()
		}
		out = append(out, peer)
	}
	return out, err
}

// printCanaryAnswer prints a as JSON, or calls table.
func (e *env) printCanaryAnswer(a canaryAnswer, table func(canaryAnswer) error) error {
	switch e.format {
	case formatJSON:
		return e.json(a)
	case formatNDJSON:
		for _, r := range a.Routers {
			if err := e.json(r); err != nil {
				return err
			}
		}
		return nil
	}
	return table(a)
}

// partialError names the routers that did not answer. It is nil if all did.
func (a canaryAnswer) partialError() error {
	if a.Complete {
		return nil
	}
	return exit.With(exit.Partial, errors.Join(a.errs...))
}
