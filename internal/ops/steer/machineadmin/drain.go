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
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Drained is the answer of machine drain and machine undrain.
type Drained struct {
	IDs       []string `json:"ids"` // in full
	Drained   bool     `json:"drained"`
	Changed   uint64   `json:"changed"`
	Unchanged uint64   `json:"unchanged"`
	Points    []string `json:"points"`
	Standing  []string `json:"standing"`
	Unsaved   bool     `json:"unsaved,omitempty"`

	DrainedWorkers []string `json:"-"` // after an undrain: the machines' workers that are drained themselves
}

// UndrainCommand returns the command that undoes the drain of machines.
func UndrainCommand(ids ...string) string { return commandFor("undrain", ids) }

func commandFor(verb string, ids []string) string {
	args := []string{verb}
	for _, id := range ids {
		if fleet.Worker(id).Check() == nil || strings.HasPrefix(id, "-") || strings.Contains(id, "/") {
			id = "machine/" + id // it could also be a worker, a region or a flag
		}
		args = append(args, id)
	}
	return fleet.Command(args...)
}

// SetDrained drains machines, or undrains them. It asks the client's node. A client without one asks
// the node of this host first, and then the nodes of the workers that a router finds.
//
// Each node changes all of its machines or none. After an error, the result has those that were changed.
func SetDrained(ctx context.Context, c *client.Client, ids []string, drained bool) (Drained, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	out := Drained{IDs: []string{}, Drained: drained, Points: []string{}, Standing: []string{}}
	if c.HasNode() {
		err := c.AskNode(ctx, client.Region, out.request(ids))
		if exit.Code(err) == exit.NotFound {
			err = fmt.Errorf("%w: check the id, or send the command to the machine's worker or to a router", err)
		}
		return out, err
	}
	var localErr error
	if local, err := c.Node(client.Region); err == nil {
		half, cancel := context.WithTimeout(ctx, c.Timeout()/2)
		defer cancel()
		if localErr = c.Ask(half, client.Region, local, out.request(ids)); localErr == nil {
			return out, nil
		}
	}
	owners, err := findOwners(ctx, c, ids, drained)
	if err != nil {
		if localErr != nil && exit.Code(localErr) != exit.NotFound { // a short name may be of this host
			err = exit.With(exit.Code(localErr), errors.Join(localErr, err))
		}
		return out, err
	}
	var errs []error
	byAddress := func(a, b client.Endpoint) int { return cmp.Compare(a.Address, b.Address) }
	for _, owner := range slices.SortedFunc(maps.Keys(owners), byAddress) {
		err := c.Ask(ctx, client.Region, owner, out.request(owners[owner]))
		errs = append(errs, ExplainSilent(err, owner, drained))
	}
	if err = errors.Join(errs...); err != nil && len(out.IDs) > 0 {
		err = exit.With(exit.Partial, err)
	}
	return out, err
}

// request returns the call that changes machines of one node, and adds them to d.
func (d *Drained) request(ids []string) client.Call {
	return func(ctx context.Context, conn *client.Conn) error {
		reply, err := conn.Region().DrainMachines(ctx, &regionpb.DrainMachinesRequest{Ids: ids, Undo: !d.Drained})
		if err != nil {
			return client.NotFound(err)
		}
		w := WrittenOf(reply.GetWritten())
		d.IDs = slices.Compact(slices.Sorted(slices.Values(append(d.IDs, reply.GetIds()...))))
		d.Unsaved = d.Unsaved || reply.GetWritten().GetUnsaved()
		d.Changed += w.Changed
		d.Unchanged += w.Unchanged
		d.Points = append(d.Points, w.Points...)
		d.Standing = append(d.Standing, w.Standing...)
		if !d.Drained {
			d.checkWorker(ctx, conn)
		}
		return nil
	}
}

// checkWorker adds a node's worker to DrainedWorkers if it is drained.
func (d *Drained) checkWorker(ctx context.Context, conn *client.Conn) {
	s, _ := conn.Region().Status(ctx, &regionpb.StatusRequest{}) // the change has been made, so the command must not fail
	if slices.Contains(s.GetDraining(), s.GetNode()) {
		d.DrainedWorkers = append(d.DrainedWorkers, alarm.MemberPath(alarm.RoleRegion, s.GetRegion(), s.GetNode()))
	}
}

// findOwners returns the ids by the node that must be asked for them.
func findOwners(ctx context.Context, c *client.Client, ids []string, drained bool) (map[client.Endpoint][]string, error) {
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
		owners := ownersOf(id, claims, nodes, drained)
		return owners, checkOwners(id, owners, drained, errors.Join(append(gaps, silent)...))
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
	first, errs := client.All(all, func(r client.Gateways) (at client.Endpoint, err error) {
		err = c.AskFirst(ctx, client.Region, r.Endpoints, func(_ context.Context, conn *client.Conn) error {
			at = conn.At
			return nil
		})
		return at, err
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
func ownersOf(id string, claims []regionClaim, nodes []client.Endpoint, drained bool) (owners []client.Endpoint) {
	for _, at := range claims {
		ended := at.GetState() == regionpb.MachineState_MACHINE_STATE_ENDED
		if ended && (drained || !isDrained(at.Machine)) {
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
func checkOwners(id string, owners []client.Endpoint, drained bool, gaps error) error {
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
	case len(owners) > 1 && drained:
		return fmt.Errorf("machine %q is on several workers: choose one of %s", id, strings.Join(places, ", "))
	}
	return nil
}

// Returning describes withdrawn machines that their source will publish again.
type Returning struct {
	Source string
	IDs    []string
}

func (r Returning) String() string {
	return fmt.Sprintf("the source %s will publish %s again for as long as it lists it; to stop the traffic until you undo that: %s",
		r.Source, alarm.Abbreviate(r.IDs), commandFor("drain", r.IDs))
}

// FindReturning returns those of a node's machines among ids that a source has listed, by source. The
// error wraps trait.ErrShared if one is a confirmed pod.
func FindReturning(ctx context.Context, n regionpb.RegionServiceClient, ids []string) ([]Returning, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	s, err := n.Status(ctx, &regionpb.StatusRequest{})
	if err != nil {
		return nil, err
	}
	machines, err := Fetch(ctx, n, &regionpb.ListMachinesRequest{Worker: s.GetNode()})
	if err != nil {
		return nil, err
	}
	sorted := slices.Sorted(slices.Values(ids))
	bySource := map[string][]string{}
	for _, m := range machines {
		if _, named := slices.BinarySearch(sorted, m.ID); named && m.Source != "" {
			if trait.Shared(string(m.Metadata)) && !m.SourceIsSilent() {
				return nil, fmt.Errorf("machine %q: %w", m.ID, trait.ErrShared)
			}
			bySource[m.Source] = append(bySource[m.Source], m.ID)
		}
	}
	var out []Returning
	for _, source := range slices.Sorted(maps.Keys(bySource)) {
		out = append(out, Returning{source, bySource[source]})
	}
	return out, nil
}
