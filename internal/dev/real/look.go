package real

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// machinesSQL lists the machines that have not ended, as any tool does on a node.
const machinesSQL = `SELECT worker, id, app, metadata FROM fleet_machines WHERE state <> 'ended'`

// machine reads a row of machinesSQL.
func machine(region fleet.Region, row *clusterv1.Row) (m devfleet.Machine, metadata string) {
	cell := func(i int) string {
		if i >= len(row.Values) {
			return ""
		}
		return string(row.Values[i].GetText())
	}
	at := devfleet.Place{Region: region, Worker: fleet.Worker(cell(0))}
	return devfleet.Machine{Place: at, ID: fleet.MachineID(cell(1)), App: fleet.App(cell(2))}, cell(3)
}

var errCut = errors.New("the response was truncated")

// look asks a region node for its state and its machines. Each is told the metadata of
// a machine.
func (c *Client) look(ctx context.Context, n devfleet.Node, each func(devfleet.Machine, string)) (v devfleet.View, err error) {
	s, err := c.Region(n).Status(ctx, &regionv1.StatusRequest{})
	if err != nil {
		return v, err
	}
	v = devfleet.View{Root: s.Root, Rows: s.Rows, Withheld: s.Withheld, Gaps: s.Gaps}
	stream, err := c.Region(n).Query(ctx, &regionv1.QueryRequest{Sql: machinesSQL})
	ended := false
	for err == nil {
		var part *regionv1.QueryResponse
		part, err = stream.Recv()
		for _, row := range part.GetRows() {
			m, metadata := machine(n.Region, row)
			v.Machines = append(v.Machines, m)
			each(m, metadata)
		}
		ended = ended || part.GetEnd() != nil
	}
	switch {
	case !errors.Is(err, io.EOF):
		return v, fmt.Errorf("query: %w", err)
	case !ended:
		return v, fmt.Errorf("query: %w", errCut)
	}
	return v, nil
}

// Directory returns what a global node shows: by its list of regions, its status, and the
// snapshot of a watch.
func (c *Client) Directory(ctx context.Context, n devfleet.Node) (devfleet.Directory, error) {
	d := devfleet.Directory{
		Classes: map[devfleet.Listing]appreport.Class{}, Braked: map[devfleet.Listing]bool{},
		Confirmed: map[fleet.Region]time.Duration{}, Shards: map[fleet.Region]devfleet.View{},
	}
	client := c.Global(n)
	list, err := client.ListRegions(ctx, &globalv1.ListRegionsRequest{})
	if err != nil {
		return d, fmt.Errorf("list regions: %w", err)
	}
	for _, info := range list.Regions {
		r := fleet.Region(info.Region)
		d.Confirmed[r] = time.Duration(info.ConfirmedAgeMs) * time.Millisecond
		for _, app := range info.Held {
			d.Braked[devfleet.Listing{Region: r, App: fleet.App(app)}] = true
		}
	}
	s, err := client.Status(ctx, &globalv1.StatusRequest{})
	if err != nil {
		return d, fmt.Errorf("status: %w", err)
	}
	for _, shard := range s.Lanes {
		d.Shards[fleet.Region(shard.Region)] = devfleet.View{Root: shard.Root, Rows: shard.Rows, Withheld: shard.Withheld, Gaps: shard.Gaps}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := client.Watch(ctx)
	if err == nil {
		err = stream.Send(&globalv1.WatchRequest{Router: "dev-check", Token: 1})
	}
	for err == nil {
		var part *globalv1.WatchResponse
		part, err = stream.Recv()
		if part.GetSynced() != nil {
			return d, nil
		}
		if e := part.GetEntry(); e.GetPresence() != nil && e.Presence.Class > 0 {
			at := devfleet.Listing{Region: fleet.Region(e.Region), App: fleet.App(e.Presence.App)}
			d.Classes[at] = appreport.Class(e.Presence.Class)
		}
	}
	return d, fmt.Errorf("the directory watch closed before it was complete: %w", err)
}

// Lookup asks a global node or a router for an app's regions.
func (c *Client) Lookup(ctx context.Context, n devfleet.Node, app fleet.App) (found devfleet.Found, err error) {
	if n.Role == devfleet.Global {
		answer, err := c.Global(n).Lookup(ctx, &globalv1.LookupRequest{App: string(app)})
		for _, r := range answer.GetRegions() {
			if r.Class > 0 {
				found.Regions = append(found.Regions, fleet.Region(r.Region))
			}
		}
		found.Complete = true
		return found, err
	}
	answer, err := c.Router(n).Lookup(ctx, &routerv1.LookupRequest{App: string(app)})
	for _, r := range answer.GetRegions() {
		found.Regions = append(found.Regions, fleet.Region(r.Region))
	}
	covered := true
	for _, cover := range answer.GetCoverage() {
		switch cover.State {
		case clusterv1.CoverageState_COVERAGE_STATE_LIVE, clusterv1.CoverageState_COVERAGE_STATE_PRUNED:
		case clusterv1.CoverageState_COVERAGE_STATE_HELD:
			found.Braked = append(found.Braked, fleet.Region(cover.Region))
		default:
			covered = false
		}
	}
	found.Complete = answer.GetComplete() || covered && len(found.Braked) > 0
	return found, err
}

// Query asks all regions for their machines through a router.
func (c *Client) Query(ctx context.Context, n devfleet.Node) (machines []devfleet.Machine, err error) {
	req := &routerv1.QueryRequest{Sql: machinesSQL, Policy: routerv1.Policy_POLICY_ALL}
	if deadline, ok := ctx.Deadline(); ok {
		req.TimeoutMs = time.Until(deadline).Milliseconds()
	}
	stream, err := c.Router(n).Query(ctx, req)
	var end *routerv1.QueryEnd
	for err == nil {
		var part *routerv1.QueryResponse
		part, err = stream.Recv()
		for _, row := range part.GetRows() {
			m, _ := machine(fleet.Region(part.Region), row)
			machines = append(machines, m)
		}
		if part.GetEnd() != nil {
			end = part.End
		}
	}
	switch {
	case !errors.Is(err, io.EOF):
		return nil, fmt.Errorf("query: %w", err)
	case end == nil:
		return nil, fmt.Errorf("query: %w", errCut)
	}
	return machines, c.uncovered(end)
}

// uncovered says how an answer over all regions is not complete.
func (c *Client) uncovered(end *routerv1.QueryEnd) error {
	var errs []error
	if !end.Complete {
		errs = append(errs, errors.New("the answer is not complete"))
	}
	covered := map[string]bool{}
	for _, cover := range end.Coverage {
		covered[cover.Region] = true
		if cover.Withheld > 0 {
			errs = append(errs, fmt.Errorf("region %s withholds %d records", cover.Region, cover.Withheld))
		}
		if cover.State != clusterv1.CoverageState_COVERAGE_STATE_LIVE {
			errs = append(errs, fmt.Errorf("region %s has coverage %v: %s", cover.Region, cover.State, cover.Detail))
		}
	}
	for _, r := range c.plan.Spec.Regions {
		if !covered[string(r)] {
			errs = append(errs, fmt.Errorf("region %s is missing from the answer's coverage", r))
		}
	}
	return errors.Join(errs...)
}

// CountApps returns how many apps a router's copy of the directory has in each region.
func (c *Client) CountApps(ctx context.Context, router devfleet.Node) (map[fleet.Region]int, error) {
	list, err := c.Router(router).ListRegions(ctx, &routerv1.ListRegionsRequest{})
	apps := map[fleet.Region]int{}
	for _, r := range list.GetRegions() {
		apps[fleet.Region(r.GetRegion())] = int(r.GetApps())
	}
	return apps, err
}
