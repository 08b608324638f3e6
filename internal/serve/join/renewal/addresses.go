package renewal

import (
	"cmp"
	"slices"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// Limits of a list of addresses from the issuer.
const (
	MaxAddresses = 32
	MaxAddress   = 260 // bytes: a host name and a port
)

// dialable returns the valid addresses of a list, each once, and at most MaxAddresses.
func dialable(list []string) (out []string) {
	for _, address := range list {
		if len(out) < MaxAddresses && len(address) <= MaxAddress && config.CheckDialable(address) == nil {
			out = network.Distinct(out, []string{address})
		}
	}
	return out
}

// withDirections returns l after directions that came from the global node at the address from.
// Whatever they say, that address stays, because it works. An empty list replaces none.
func (l Learned) withDirections(d *issuerv1.Directions, from string, configured []string) Learned {
	next := func(old, told []string) []string {
		if told = dialable(told); len(told) > 0 {
			return told
		}
		return network.Without(old, d.GetGone()...)
	}
	wasLearned := slices.Contains(l.Globals, from)
	l.Globals, l.Routers, l.Seeds = next(l.Globals, d.GetGlobals()), next(l.Routers, d.GetRouters()),
		next(l.Seeds, d.GetSeeds())
	if wasLearned {
		l.Globals = network.Distinct(l.Globals, []string{from})
	}
	present := slices.Concat(l.Globals, l.Routers, l.Seeds, []string{from})
	l.Gone = slices.DeleteFunc(network.Without(configured, present...), func(address string) bool {
		return !slices.Contains(l.Gone, address) && !slices.Contains(d.GetGone(), address)
	})
	return l
}

// inUse returns the addresses of the configuration that are not gone, and the learned ones. If
// there are none, it returns those of the configuration.
func (l Learned) inUse(configured, learned []string) []string {
	if list := network.Distinct(network.Without(configured, l.Gone...), learned); len(list) > 0 {
		return list
	}
	return configured
}

// addressList is a list of addresses that may change. Safe for concurrent use.
type addressList struct {
	mu      sync.Mutex // guards the fields below
	list    []string
	changed chan struct{} // closed when list is replaced; nil before the first set
}

// get implements network.Addresses.
func (a *addressList) get() ([]string, <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.list, a.changed
}

func (a *addressList) set(list []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.changed != nil {
		if slices.Equal(a.list, list) {
			return
		}
		close(a.changed)
	}
	a.list, a.changed = list, make(chan struct{})
}

// AddressesOf returns where others dial the process of a configuration file.
func AddressesOf(f config.File) *issuerv1.Addresses {
	grpc, gossip := config.GRPCOf(f), config.GossipOf(f)
	if edge, ok := f.(*config.Edge); ok && config.CheckDialable(cmp.Or(edge.Metrics.Advertise, edge.Metrics.Listen)) == nil {
		grpc = config.GRPC(edge.Metrics)
	}
	return &issuerv1.Addresses{Grpc: cmp.Or(grpc.Advertise, grpc.Listen), Gossip: cmp.Or(gossip.Advertise, gossip.Listen)}
}
