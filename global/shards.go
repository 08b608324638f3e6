package global

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
)

// shards has the shards of all regions in the list. A shard is opened when the list first
// names its region, and stays until the process ends, even if it fails: routers must
// know that the region exists. Safe for concurrent use.
type shards struct {
	// Set once, then constant.
	open          func(fleet.Region) (*shard, error) // returns a failed shard and the error if the shard cannot be opened
	opened        signalSet                          // signalled when `all` changes
	changed       signalSet                          // signalled when anything changes that routers get
	list          *shardStore
	issuer        *shardStore
	decisions     *routeDecisions
	orderFloor    orderFloor
	unlisted      unlistedRegions // regions that report here without being in the list
	adoptsRegions atomic.Bool     // the list was empty at the start: regions that report are added to it

	mu       sync.Mutex // guards the fields below
	all      map[fleet.Region]*shard
	removed  map[fleet.Region]directory.Override
	homeOnly map[fleet.Region]directory.Setting
	evicted  map[record.Node]uint64 // evicted global nodes with their last boot
}

func newShards(list *shardStore, open func(fleet.Region) (*shard, error)) *shards {
	s := &shards{
		open: open, list: list, decisions: newRouteDecisions(),
		all:     map[fleet.Region]*shard{},
		removed: map[fleet.Region]directory.Override{}, evicted: map[record.Node]uint64{},
		homeOnly: map[fleet.Region]directory.Setting{},
	}
	list.onRow, list.onBatch = s.applyRow, func() {}
	return s
}

// applyRow applies a row of the list of regions. It is only called while the list is
// followed.
func (s *shards) applyRow(table string, row store.Row, rank record.Rank) error {
	switch table {
	case tableRemovals:
		return s.applyRemoval(row)
	case tableEvicted:
		return s.applyEviction(row)
	}
	region, g, err := generationOf(row)
	if err != nil {
		return err
	}
	l := s.get(region)
	if l == nil {
		return s.openShard(region, g, rank)
	}
	l.withDirectory(func(c *directory.Core) { c.PutGeneration(g, string(rank)) })
	l.wakeReaders()
	return nil
}

func (s *shards) applyRemoval(row store.Row) error {
	o, err := overrideOf(row)
	if err != nil {
		return err
	}
	region := fleet.Region(row[0].Data)
	s.mu.Lock()
	s.removed[region] = o // openShard applies it if the shard is not open yet
	l := s.all[region]
	s.mu.Unlock()
	if l != nil {
		l.withDirectory(func(c *directory.Core) { c.PutOverride(directory.Removal, o) })
		l.wakeReaders()
	}
	return nil
}

func (s *shards) applyEviction(row store.Row) error {
	if err := rowWidth(row, 3); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.evicted[record.Node(row[0].Data)] = uint64(row[1].Int)
	return nil
}

// isEvicted reports whether an operator has evicted this start of a global node.
func (s *shards) isEvicted(node record.Node, boot uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	last, ok := s.evicted[node]
	return ok && boot <= last
}

// evictions returns the evicted global nodes with their last boot.
func (s *shards) evictions() map[record.Node]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.evicted)
}

func (s *shards) openShard(region fleet.Region, g appreport.Generation, rank record.Rank) error {
	l, err := s.open(region)
	l.routers = &s.changed
	l.core.PutGeneration(g, string(rank)) // no other goroutine has the shard yet
	s.mu.Lock()
	defer s.mu.Unlock()
	l.core.PutOverride(directory.Removal, s.removed[region])
	l.core.PutHomeOnly(s.homeOnly[region])
	s.all[region] = l
	s.changed.sendAll()
	s.opened.sendAll()
	return err
}

// waitOpen waits until a region's shard is open and has loaded its database.
func (s *shards) waitOpen(ctx context.Context, region fleet.Region) error {
	opened, cancel := s.opened.subscribe()
	defer cancel()
	for s.get(region) == nil {
		if err := waitFor(ctx, opened); err != nil {
			return err
		}
	}
	return s.get(region).ready(ctx)
}

// get returns a region's shard, or nil.
func (s *shards) get(region fleet.Region) *shard {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all[region]
}

// listed returns a region's shard, or nil if the region is not in the list or was
// removed from it.
func (s *shards) listed(region fleet.Region) *shard {
	if l := s.get(region); l != nil && !l.isRemoved() {
		return l
	}
	return nil
}

// allListed is sorted without the shards of removed regions.
func (s *shards) allListed() []*shard { return slices.DeleteFunc(s.sorted(), (*shard).isRemoved) }

// sorted returns all shards sorted by region, including those of removed regions.
func (s *shards) sorted() []*shard {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]*shard, 0, len(s.all))
	for _, region := range slices.Sorted(maps.Keys(s.all)) {
		out = append(out, s.all[region])
	}
	return out
}

// raiseGeneration stores a higher generation of a region in the list. Repeating the
// call changes nothing.
func (s *shards) raiseGeneration(ctx context.Context, region fleet.Region, g appreport.Generation) error {
	return s.putGeneration(ctx, region, g, func(was appreport.Generation) (bool, error) {
		if was != g && g.Number <= was.Number {
			return false, status.Errorf(codes.FailedPrecondition, "region %s is already in generation %v: the new generation %v must be higher (each restore from a backup starts a new generation)", region, was, g)
		}
		return was != g, nil
	})
}

// putGeneration stores a region's generation if replaces accepts the stored one, which is zero for
// an unknown region. Its error is a gRPC status.
func (s *shards) putGeneration(
	ctx context.Context, region fleet.Region, g appreport.Generation, replaces func(appreport.Generation) (bool, error),
) error {
	row := generationRow(region, g)
	commit, err := s.list.store.Update(ctx, func(tx store.Tx) error {
		var was appreport.Generation
		had, ok, err := tx.Get(tableGenerations, record.Of(string(region)))
		if err == nil && ok {
			_, was, err = generationOf(had)
		}
		if err != nil {
			return err
		}
		if ok, err := replaces(was); !ok {
			return err
		}
		return tx.Put(tableGenerations, row)
	})
	if _, said := status.FromError(err); err != nil && !said {
		return status.Errorf(codes.Unavailable, "write the list of regions: %v", err)
	} else if err != nil {
		return err
	}
	if commit.Point != (record.Position{}) && s.get(region) != nil { // only the follower of the list opens shards
		s.list.applyRow(tableGenerations, row, commit.Point)
	}
	return nil
}
