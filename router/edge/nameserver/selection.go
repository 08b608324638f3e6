package nameserver

import (
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// selection has the machines of one name.
type selection struct {
	targets []endpoint.Target // the best first; must not be modified
	view    appView           // from which they are selected
	key     partKey           // of the name
}

// selectName returns the machines of a name of an app.
func (z *zone) selectName(x *exchange, room *scratch, view appView, n name) selection {
	if n.machine != "" { // such names neither read all machines, nor take room in the snapshot
		view = appView{View: catalog.View{Candidates: machineOf(x, view, n)}}
	}
	return selectFrom(x, room, view, partKey{name: n}, func(out []endpoint.Target, candidates []catalog.Endpoint) []endpoint.Target {
		return targetsOf(out, candidates, n, z.catalog.Locality())
	})
}

// selectPool returns the machines of a name for pools.
func (z *zone) selectPool(x *exchange, room *scratch, view appView, pool backend.Pool) selection {
	return selectFrom(x, room, view, partKey{pool: pool}, func(out []endpoint.Target, candidates []catalog.Endpoint) []endpoint.Target {
		return endpoint.SelectInto(out, candidates, pool.Selector(), z.catalog.Locality())
	})
}

// selectFrom applies a rule to the candidates of a view, unless its snapshot has the result.
func selectFrom(x *exchange, room *scratch, view appView, key partKey, rule func([]endpoint.Target, []catalog.Endpoint) []endpoint.Target) selection {
	if view.snapshot == nil {
		return selection{targets: rule(room.selected[:0], view.Candidates)}
	}
	key.kind = targetsPart
	targets := derive(x, view, key, func() ([]endpoint.Target, int) {
		targets := rule(make([]endpoint.Target, 0, len(view.Candidates)), view.Candidates)
		if 2*len(targets) < cap(targets) {
			targets = slices.Clone(targets)
		}
		return targets, cap(targets)
	})
	return selection{targets, view, key}
}

// targetsOf returns the machines of a name, the best first. It reuses the memory of room.
// A name without a service has the machines with the service http. If there are none, it has
// all machines, with port 0. If the home has machines, only they decide that.
func targetsOf(room []endpoint.Target, candidates []catalog.Endpoint, n name, locality string) []endpoint.Target {
	selector := n.selector()
	anyService := endpoint.Selector{Region: n.region, Tag: n.tag}
	if home := endpoint.HomeOf(candidates); n.service == "" && !selector.Matches(home) && anyService.Matches(home) {
		selector = anyService
	}
	out := endpoint.SelectInto(room, candidates, selector, locality)
	if len(out) == 0 && n.service == "" {
		out = endpoint.SelectInto(out, candidates, anyService, locality)
	}
	if n.best {
		return endpoint.Unranked(out)
	}
	return out
}

// machineOf returns the candidate that a name with a machine stands for, or none.
func machineOf(x *exchange, view appView, n name) []catalog.Endpoint {
	isNamed := func(e catalog.Endpoint) bool { return e.Region == n.region && backend.Label(&e) == n.machine }
	if view.snapshot == nil {
		if i := slices.IndexFunc(view.Candidates, isNamed); i >= 0 {
			return view.Candidates[i : i+1]
		}
		return nil
	}
	labels := derive(x, view, partKey{kind: labelsPart}, func() (map[uint64]int32, int) { return labelsOf(view.Candidates), len(view.Candidates) })
	if i, found := labels[xxh3.HashString(n.machine)]; found && isNamed(view.Candidates[i]) {
		return view.Candidates[i : i+1]
	}
	return nil
}

// labelsOf returns the positions of the candidates, by the hashes of their labels.
func labelsOf(candidates []catalog.Endpoint) map[uint64]int32 {
	positions := make(map[uint64]int32, len(candidates))
	var label []byte
	for i := len(candidates) - 1; i >= 0; i-- { // the first of two equal ones counts
		label = backend.AppendLabel(label[:0], &candidates[i])
		positions[xxh3.Hash(label)] = int32(i)
	}
	return positions
}
