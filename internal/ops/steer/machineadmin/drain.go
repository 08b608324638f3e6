package machineadmin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Drained is the answer of machine drain and machine undrain.
type Drained struct {
	Change
	Drained bool `json:"drained"`
	Unsaved bool `json:"unsaved,omitempty"`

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

// SetDrained drains machines, or undrains them. It asks the nodes of their workers: see Change.
func SetDrained(ctx context.Context, c *client.Client, ids []string, drained bool) (Drained, error) {
	out := Drained{Change: newChange(), Drained: drained}
	explain := func(err error, owner client.Endpoint) error { return ExplainSilent(err, owner, drained) }
	err := out.ask(ctx, c, ids, ownerCall{limits: drained, request: out.request, explain: explain})
	return out, err
}

// request returns the call that changes machines of one node, and adds them to d.
func (d *Drained) request(ids []string) client.Call {
	return func(ctx context.Context, conn *client.Conn) error {
		reply, err := conn.Region().DrainMachines(ctx, &regionpb.DrainMachinesRequest{Ids: ids, Undo: !d.Drained})
		if err != nil {
			return client.NotFound(err)
		}
		d.add(reply.GetIds(), reply.GetWritten())
		d.Unsaved = d.Unsaved || reply.GetWritten().GetUnsaved()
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
