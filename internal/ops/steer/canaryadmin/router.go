package canaryadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Answer is the answer of the canary commands.
type Answer struct {
	Routers  []*Router `json:"routers"`
	Complete bool      `json:"complete"` // the list of routers is known, and each one has answered

	errs []error // why it is not complete
}

// Err names the routers that did not answer. It is nil if all did.
func (a Answer) Err() error {
	if a.Complete {
		return nil
	}
	return exit.With(exit.Partial, errors.Join(a.errs...))
}

// Router is what one router answered.
type Router struct {
	Name     string   `json:"name"` // empty if it is unknown
	Address  string   `json:"address"`
	Error    string   `json:"error,omitempty"`
	Off      bool     `json:"off,omitempty"`
	Done     Decision `json:"done,omitempty"`
	Holds    []Hold   `json:"holds"` // with Done: those that it concerns, as they were; else all
	Canaries []Proxy  `json:"canaries,omitempty"`

	err      error             // Error is its text
	peers    []client.Endpoint // the routers that it knows
	peersErr error
}

// String returns the name of the router, or its address if that is unknown.
func (r *Router) String() string { return cmp.Or(r.Name, r.Address) }

// request makes the request of a command to one router, and stores the answer in r.
type request func(ctx context.Context, router routerpb.RouterServiceClient, r *Router) error

// askAll calls the given routers, and then the other routers that these know. Each
// of the two rounds has the whole timeout, so a router that hangs keeps the request from no
// other. It fails only if no router answers.
func askAll(ctx context.Context, c *client.Client, call request) (Answer, error) {
	given, err := c.Routers()
	if err != nil {
		return Answer{}, err
	}
	var a Answer
	askEach(ctx, c, a.add(given), call, true)
	var peers []client.Endpoint
	var peersErr error
	for _, r := range a.Routers {
		peers, peersErr = append(peers, r.peers...), cmp.Or(peersErr, r.peersErr)
	}
	askEach(ctx, c, a.add(peers), call, false)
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
		return a, exit.With(code, cmp.Or(errors.Join(a.errs...), errors.New("no router is known: give --router")))
	}
	if len(peers) == 0 && peersErr != nil {
		a.errs = append(a.errs,
			fmt.Errorf("cannot list the other routers, so give each with --router: %w", peersErr))
	}
	a.Complete = len(a.errs) == 0
	return a, nil
}

// add adds the routers whose address and name are new, and returns them.
func (a *Answer) add(routers []client.Endpoint) []*Router {
	known := len(a.Routers)
	for _, p := range routers {
		same := func(r *Router) bool { return r.Address == p.Address || p.Name != "" && r.Name == p.Name }
		if i := slices.IndexFunc(a.Routers, same); i >= 0 {
			a.Routers[i].Name = cmp.Or(a.Routers[i].Name, p.Name)
		} else {
			a.Routers = append(a.Routers, &Router{Name: p.Name, Address: p.Address, Holds: []Hold{}})
		}
	}
	return a.Routers[known:]
}

// askEach calls routers concurrently. With withPeers, it also asks each for the routers that it knows.
func askEach(ctx context.Context, c *client.Client, routers []*Router, call request, withPeers bool) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	client.All(routers, func(r *Router) (*Router, error) {
		at := client.Endpoint{Name: r.Name, Address: r.Address}
		r.err = c.Ask(ctx, client.Router, at, func(ctx context.Context, conn *client.Conn) error {
			r.Name = conn.At.Name
			err := call(ctx, conn.Router(), r)
			if withPeers {
				r.peers, r.peersErr = routersKnownTo(ctx, conn.Router())
				r.peersErr = conn.Explain(r.peersErr)
			}
			return err
		})
		return r, r.err
	})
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
