package global

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/global/issuer"
)

// kindOrderFloor is a kind of row in the issuer's table. It has one row, whose time of writing is the
// orderFloor. So the floor reaches global nodes that no router follows.
const kindOrderFloor = "order-floor"

// maxOrderFloor leaves room for all later versions.
const maxOrderFloor = 1 << 62

// orderFloor is the highest version of an order that a router has reported while it was ahead of
// the clock. Routers and edges keep orders that the global nodes have lost, and a new order must
// outrank those even if the clock has gone back. Safe for concurrent use.
type orderFloor struct{ version atomic.Int64 }

// next returns the lowest version for a new order.
func (f *orderFloor) next() int64 { return max(time.Now().UnixMilli(), f.version.Load()+1) }

// apply applies the stored floor.
func (f *orderFloor) apply(version int64) {
	for old := f.version.Load(); version > old && !f.version.CompareAndSwap(old, version); {
		old = f.version.Load()
	}
}

// raise stores a router's version as the floor, unless the next order outranks it anyway.
func (f *orderFloor) raise(ctx context.Context, shard *shardStore, version int64) error {
	if version < f.next() || version > maxOrderFloor {
		return nil
	}
	return putIssuerRows(ctx, shard, []issuer.Row{{Kind: kindOrderFloor, Key: "all", Written: version}})
}
