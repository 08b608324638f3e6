package machineadmin

import (
	"context"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/table"
)

// DependingOn returns the machines that the region would lose with a worker. Its copies of a shared source
// are among them only if no current replica stays. leaving names the workers that go with it.
func DependingOn(ctx context.Context, n regionpb.RegionServiceClient, worker string, leaving ...string) ([]Machine, error) {
	all, err := Fetch(ctx, n, &regionpb.ListMachinesRequest{Worker: worker})
	isCopy := func(m Machine) bool { return trait.Shared(string(m.Metadata)) }
	if slices.ContainsFunc(all, isCopy) && hasReplicaBesides(ctx, n, append([]string{worker}, leaving...)) {
		all = slices.DeleteFunc(all, isCopy)
	}
	return all, err
}

// hasReplicaBesides reports whether another replica is known to be current. The row of a dead node still says so.
func hasReplicaBesides(ctx context.Context, n regionpb.RegionServiceClient, leaving []string) (found bool) {
	s, err := n.Status(ctx, &regionpb.StatusRequest{})
	if err != nil {
		return false
	}
	stays := map[string]bool{s.GetNode(): true}
	for _, m := range s.GetMembers() {
		stays[m.GetNode()] = m.GetState() == "alive"
	}
	for _, name := range leaving {
		delete(stays, name)
	}
	stream, err := n.Query(ctx, &regionpb.QueryRequest{Sql: "SELECT worker, capacity FROM fleet_workers"})
	for err == nil {
		var part *regionpb.QueryResponse
		part, err = stream.Recv()
		for _, row := range part.GetRows() {
			if v := row.GetValues(); len(v) == 2 && stays[string(v[0].GetText())] {
				replica, _ := table.Worker{Capacity: string(v[1].GetText())}.Replica()
				found = found || replica.Current
			}
		}
	}
	return found
}
