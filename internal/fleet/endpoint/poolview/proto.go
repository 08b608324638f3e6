package poolview

import (
	"cmp"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolwire"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
)

// Proto is Of for programs. It sets the regions, the endpoints and the sleeping machines. An empty service
// always means http.
func Proto(q Query, machines []endpoint.Machine) *poolv1.Pool {
	q.Service = cmp.Or(q.Service, "http")
	_, usable, _ := q.sortOut(machines)
	targets := endpoint.Targets(usable, q.Place, q.Service, q.Tag)
	selector := endpoint.Parse(q.Service).Tagged(q.Tag)
	return poolwire.Whole(targets, poolwire.Asleep(q.asleep(machines), selector, q.Place.Locality))
}

// asleep returns the machines that the proxy may wake, the nearest first.
func (q Query) asleep(machines []endpoint.Machine) (out []endpoint.Endpoint) {
	for _, m := range machines {
		if endpoint.IsAsleep(m.Machine) && q.Place.MayUse(m.Region, slices.Contains(q.HomeOnly, m.Region) || trait.HomeOnly(m.GetMetadata())) {
			e, _ := m.Endpoint()
			out = append(out, e)
		}
	}
	q.Place.ArrangeAsleep(out)
	return out
}
