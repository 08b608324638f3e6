package machineadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Change is what the nodes of some machines' workers have changed. Each node changes all of its machines or
// none. After an error, it has those that were changed.
type Change struct {
	IDs       []string `json:"ids"` // in full
	Changed   uint64   `json:"changed"`
	Unchanged uint64   `json:"unchanged"`
	Points    []string `json:"points"`
	Standing  []string `json:"standing"`
}

func newChange() Change { return Change{IDs: []string{}, Points: []string{}, Standing: []string{}} }

// add adds the answer of one node.
func (ch *Change) add(ids []string, written *regionpb.Written) {
	w := WrittenOf(written)
	ch.IDs = slices.Compact(slices.Sorted(slices.Values(append(ch.IDs, ids...))))
	ch.Changed += w.Changed
	ch.Unchanged += w.Unchanged
	ch.Points = append(ch.Points, w.Points...)
	ch.Standing = append(ch.Standing, w.Standing...)
}

// ownerCall is a change that only the node of a machine's worker can make.
type ownerCall struct {
	limits  bool                                         // it takes traffic away, so each id must stand for one running machine
	request func(ids []string) client.Call               // for the machines of one node; it calls Change.add
	explain func(err error, owner client.Endpoint) error // adds remedies to the error of a node, which may be nil
}

// ask asks the client's node. A client without one asks the node of this host first, and then the nodes of the
// workers that a router finds.
func (ch *Change) ask(ctx context.Context, c *client.Client, ids []string, call ownerCall) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	if c.HasNode() {
		err := c.AskNode(ctx, client.Region, call.request(ids))
		if exit.Code(err) == exit.NotFound {
			err = fmt.Errorf("%w: check the id, or send the command to the machine's worker or to a router", err)
		}
		return err
	}
	var localErr error
	if local, err := c.Node(client.Region); err == nil {
		half, cancel := context.WithTimeout(ctx, c.Timeout()/2)
		defer cancel()
		if localErr = c.Ask(half, client.Region, local, call.request(ids)); localErr == nil {
			return nil
		}
	}
	owners, err := findOwners(ctx, c, ids, call.limits)
	if err != nil {
		if localErr != nil && exit.Code(localErr) != exit.NotFound { // a short name may be of this host
			err = exit.With(exit.Code(localErr), errors.Join(localErr, err))
		}
		return err
	}
	var errs []error
	byAddress := func(a, b client.Endpoint) int { return cmp.Compare(a.Address, b.Address) }
	for _, owner := range slices.SortedFunc(maps.Keys(owners), byAddress) {
		err := c.Ask(ctx, client.Region, owner, call.request(owners[owner]))
		errs = append(errs, call.explain(err, owner))
	}
	if err = errors.Join(errs...); err != nil && len(ch.IDs) > 0 {
		err = exit.With(exit.Partial, err)
	}
	return err
}

// findOwners returns the ids by the node that must be asked for them.
func findOwners(ctx context.Context, c *client.Client, ids []string, limits bool) (map[client.Endpoint][]string, error) {
	regions, err := c.Gateways(ctx)
	if err != nil {
		return nil, err
	}
	nodes, err := regionNodes(ctx, c)
	if err != nil {
		return nil, err
	}
	regions, silent := answering(ctx, c, regions)
	found, errs := client.AllAtMost(maxSearches, ids, func(id string) ([]client.Endpoint, error) {
		claims, gaps := claimsIn(ctx, c, regions, id)
		if err := refuseShared(claims); err != nil {
			return nil, err
		}
		owners := ownersOf(id, claims, nodes, limits)
		return owners, checkOwners(id, owners, limits, errors.Join(append(gaps, silent)...))
	})
	out := map[client.Endpoint][]string{}
	for i, owners := range found {
		for _, owner := range owners {
			out[owner] = append(out[owner], ids[i])
		}
	}
	return out, cmp.Or(errs...)
}

// answering returns the regions that answer within half of the timeout, and the errors of the others.
// A dead region must leave time for the change itself.
func answering(ctx context.Context, c *client.Client, all []client.Gateways) (some []client.Gateways, silent error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout()/2)
	defer cancel()
	first, errs := client.AskRegions(ctx, c, all, func(_ context.Context, conn *client.Conn) (client.Endpoint, error) {
		return conn.At, nil
	})
	for i, r := range all {
		if errs[i] != nil {
			errs[i] = fmt.Errorf("region %s: %w", r.Region, errs[i])
			continue
		}
		r.Endpoints = []client.Endpoint{first[i]}
		some = append(some, r)
	}
	return some, errors.Join(errs...)
}

// refuseShared returns an error for a machine that only its cluster can change.
func refuseShared(claims []regionClaim) error {
	for _, at := range claims {
		if trait.Shared(at.GetMetadata()) {
			return fmt.Errorf("machine %q: %w", at.GetId(), trait.ErrShared)
		}
	}
	return nil
}

// maxSearches limits the machines that are looked for at once. Each search asks every region.
const maxSearches = 4

// regionNodes returns the region nodes that a router knows. An address may be empty.
func regionNodes(ctx context.Context, c *client.Client) (nodes []client.Endpoint, err error) {
	err = c.AskRouter(ctx, func(ctx context.Context, conn *client.Conn) error {
		reply, err := conn.Router().Fleet(ctx, &routerpb.FleetRequest{})
		for _, p := range reply.GetProcesses() {
			if p.GetRole() == client.Region {
				nodes = append(nodes, client.Endpoint{Role: client.Region, Region: p.GetRegion(), Name: p.GetName(), Address: p.GetAddress()})
			}
		}
		return err
	})
	return nodes, err
}

// ownersOf returns the nodes of the workers that have a machine. If no region lists it, the id itself may
// name its worker.
func ownersOf(id string, claims []regionClaim, nodes []client.Endpoint, limits bool) (owners []client.Endpoint) {
	for _, at := range claims {
		ended := at.GetState() == regionpb.MachineState_MACHINE_STATE_ENDED
		if ended && (limits || !isDrained(at.Machine) && shareOf(at.Machine) == 0) {
			continue
		}
		owner := client.Endpoint{Role: client.Region, Region: at.region, Name: at.GetWorker()}
		if i := slices.IndexFunc(nodes, func(n client.Endpoint) bool { return n.Region == owner.Region && n.Name == owner.Name }); i >= 0 {
			owner = nodes[i]
		}
		owners = append(owners, owner)
	}
	if len(owners) > 0 {
		return owners
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(n client.Endpoint) bool { return !strings.HasSuffix(id, "."+n.Name+"."+n.Region) })
}

// checkOwners returns an error unless the owners of a machine can be asked. gaps has the errors of
// the regions that did not answer.
func checkOwners(id string, owners []client.Endpoint, limits bool, gaps error) error {
	var places []string
	for _, owner := range owners {
		place := alarm.NodePath(owner.Region, owner.Name)
		if owner.Address == "" {
			return exit.With(exit.Unanswered,
				fmt.Errorf("machine %q is on worker %s, whose address the router does not know: run the command on that host", id, place))
		}
		places = append(places, fmt.Sprintf("%s (--node %s)", place, owner.Address))
	}
	switch {
	case len(owners) == 0 && gaps != nil:
		return exit.With(exit.Partial, fmt.Errorf("machine %q was not found, but not every region answered: %w", id, gaps))
	case len(owners) == 0:
		return exit.With(exit.NotFound,
			fmt.Errorf("no machine %q in any region: give its full id, such as NAME.WORKER.REGION, or run the command on its host", id))
	case len(owners) > 1 && limits:
		return fmt.Errorf("machine %q is on several workers: choose one of %s", id, strings.Join(places, ", "))
	}
	return nil
}
