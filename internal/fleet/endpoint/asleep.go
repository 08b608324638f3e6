package endpoint

import (
	"cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// IsAsleep reports whether a proxy may wake a machine: it sleeps, and would get traffic once it has
// started. Such a machine is no candidate. m may be nil.
func IsAsleep(m *regionv1.Machine) bool {
	return claim.Sleeps(m) && Decode(m, new(trait.ForProxy(m.GetMetadata()))).Asleep
}

// ArrangeAsleep is Arrange for sleeping machines. It sorts them by WakeOrder, and keeps those without an address.
func (p Place) ArrangeAsleep(asleep []Endpoint) {
	if p.Home != "" {
		for i := range asleep {
			e := &asleep[i]
			e.Distance = p.Distance(e.Region, e.Locality)
			p.Admit(e)
		}
	}
	sortEndpoints(asleep, p.compareAsleep)
}

// compareAsleep is the order of ArrangeAsleep.
func (p Place) compareAsleep(a, b *Endpoint) int {
	return cmp.Or(
		cmp.Compare(WakeOrder(a, p.Locality), WakeOrder(b, p.Locality)),
		cmp.Compare(a.Region, b.Region),
		cmp.Compare(a.Worker, b.Worker),
		cmp.Compare(a.Machine, b.Machine),
	)
}

// OfAsleep is Of for a sleeping machine. One that lists no port may get any when it wakes, so it has every service.
func (s Selector) OfAsleep(e *Endpoint) (Service, bool) {
	if len(e.Services) == 0 {
		s.Names = nil
	}
	return s.Of(e)
}
