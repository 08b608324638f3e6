// Package order compares the orders that operators give about a region: its drain, and its setting
// home-only. Each order has a version, and a reader keeps the later one. So a source that has
// returned to a snapshot, or has lost its disk, brings no earlier order back.
package order

import routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"

// Order turns something on or off.
type Order struct {
	// Version is the time of the order in Unix milliseconds, or higher if that is needed to outrank
	// an earlier order. It is zero if there was no order.
	Version int64
	On      bool
}

// Overrules reports whether o is later than another order, and says the opposite.
func (o Order) Overrules(other Order) bool { return o.Version > other.Version && o.On != other.On }

// merge returns the later order. Of equal versions it returns next, because a drain can expire.
func (o Order) merge(next Order) Order {
	if next.Version < o.Version {
		return o
	}
	return next
}

// Region has the orders about one region.
type Region struct{ Drain, HomeOnly Order }

// Of returns the orders in a description of a region.
func Of(info *routerv1.RegionInfo) Region {
	versions := info.GetOrderVersions()
	return Region{
		Drain:    Order{versions.GetDrain(), info.GetDraining()},
		HomeOnly: Order{versions.GetHomeOnly(), info.GetHomeOnly()},
	}
}

// Info returns a description of a region that has only its name and orders.
func (r Region) Info(name string) *routerv1.RegionInfo {
	return &routerv1.RegionInfo{
		Region: name, Draining: r.Drain.On, HomeOnly: r.HomeOnly.On,
		OrderVersions: &routerv1.OrderVersions{Drain: r.Drain.Version, HomeOnly: r.HomeOnly.Version},
	}
}

// Merge returns the later order of each kind.
func (r Region) Merge(next Region) Region {
	return Region{r.Drain.merge(next.Drain), r.HomeOnly.merge(next.HomeOnly)}
}

// Latest returns the highest version.
func (r Region) Latest() int64 { return max(r.Drain.Version, r.HomeOnly.Version) }
