package global

import (
	"cmp"
	"context"
	"math"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// defaultRelease is how long a release lasts by default. The region's reporter repeats
// withdrawals that were braked within seconds.
const defaultRelease = time.Hour

// operatorService implements globalv1.OperatorServiceServer.
type operatorService struct {
	globalv1.UnimplementedOperatorServiceServer
	shards       *shards
	checkServing func() error
	now          func() instant.Instant
}

// AddRegion implements globalv1.OperatorServiceServer. If the region is in the list, it
// changes nothing and returns the existing generation. It returns once this node
// accepts reports of the region.
func (s *operatorService) AddRegion(
	ctx context.Context, in *globalv1.AddRegionRequest,
) (*globalv1.AddRegionResponse, error) {
	region := fleet.Region(in.GetRegion())
	if err := region.Check(); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	g := wire.DecodeGeneration(in.GetGeneration())
	if in.GetGeneration() == nil {
		g = firstGeneration(time.Now())
	}
	if g.Number == 0 || g.Number > 1<<32 {
		return nil, status.Errorf(codes.InvalidArgument, "generation number %d is out of range: want 1 to 2^32", g.Number)
	}
	if err := s.checkServing(); err != nil {
		return nil, err
	}
	s.shards.adoptsRegions.Store(false)
	return s.list(ctx, region, g)
}

// list puts a region into the list, with generation g unless it has one.
func (s *operatorService) list(
	ctx context.Context, region fleet.Region, g appreport.Generation,
) (*globalv1.AddRegionResponse, error) {
	var had appreport.Generation
	err := s.shards.putGeneration(ctx, region, g, func(stored appreport.Generation) (bool, error) {
		had = stored
		return stored.Number == 0, nil
	})
	if err != nil {
		return nil, err
	}
	if err := s.shards.waitOpen(ctx, region); err != nil {
		return nil, status.Errorf(codes.Unavailable, "the region was added to the list, but this global node has not opened its database yet: %v", err)
	}
	if s.shards.listed(region) == nil { // it was removed before; undo that
		// The stored shard of a removed region may still have rows.
		if err := emptyRegion(ctx, s.shards.get(region)); err != nil {
			return nil, err
		}
		if err := writeOverride(ctx, s.shards.list, tableRemovals, region, 0, 0); err != nil {
			return nil, err
		}
	}
	return &globalv1.AddRegionResponse{Generation: wire.EncodeGeneration(cmp.Or(had, g)), Existed: had.Number > 0}, nil
}

// RaiseGeneration implements globalv1.OperatorServiceServer. It returns once this node
// accepts reports of the new generation.
func (s *operatorService) RaiseGeneration(
	ctx context.Context, in *globalv1.RaiseGenerationRequest,
) (*globalv1.RaiseGenerationResponse, error) {
	l, err := s.shard(ctx, in.GetRegion())
	if err != nil {
		return nil, err
	}
	g := wire.DecodeGeneration(in.GetGeneration())
	if g.Number > 1<<32 {
		return nil, status.Errorf(codes.InvalidArgument, "generation number %d is above 2^32", g.Number)
	}
	if err := s.shards.raiseGeneration(ctx, l.region, g); err != nil {
		return nil, err
	}
	return &globalv1.RaiseGenerationResponse{}, nil
}

// RemoveRegion implements globalv1.OperatorServiceServer.
func (s *operatorService) RemoveRegion(
	ctx context.Context, in *globalv1.RemoveRegionRequest,
) (*globalv1.RemoveRegionResponse, error) {
	l, err := s.shard(ctx, in.GetRegion())
	if err != nil {
		return nil, err
	}
	if n := len(l.gateways.sessions()); n > 0 {
		return nil, status.Errorf(codes.FailedPrecondition,
			"region %s is still running: %d of its gateways are connected; stop its nodes first", l.region, n)
	}
	if err := s.checkClosed(l); err != nil && !in.GetForce() {
		return nil, err
	}
	s.shards.adoptsRegions.Store(false)
	out := &globalv1.RemoveRegionResponse{}
	l.withDirectory(func(c *directory.Core) { out.Apps = uint64(c.Present()) })
	if err := writeOverride(ctx, s.shards.list, tableRemovals, l.region, math.MaxInt64, 0); err != nil {
		return nil, err
	}
	return out, emptyRegion(ctx, l)
}

// emptyRegion withdraws all apps and gateways of a region.
func emptyRegion(ctx context.Context, l *shard) error {
	for {
		done := l.submit(ctx, submission{empties: true})
		if done.err != nil {
			return status.Errorf(codes.Unavailable, "withdraw the apps of region %s: %v", l.region, done.err)
		}
		if len(done.verdict.Write) < directory.MaxEmptied {
			return nil
		}
	}
}

// silentBeforeRemoval is how long a region must not have reported before it can be
// removed without force. A region that is only down must be findable when it comes
// back.
const silentBeforeRemoval = 24 * time.Hour

// checkClosed returns an error if the region may only be down.
func (s *operatorService) checkClosed(l *shard) error {
	var silent time.Duration
	var heard bool
	l.withDirectory(func(c *directory.Core) { silent, heard = c.Age(s.now()) })
	up := s.now().Mono
	force := fleet.Command("leave", "region/"+string(l.region), "--force")
	switch {
	case heard && silent < silentBeforeRemoval:
		return status.Errorf(codes.FailedPrecondition,
			"region %s reported %v ago, too recently to be removed: if it is only down, start its nodes. "+
				"Once a region is removed, routers no longer find its apps, even if it comes back. If it is closed permanently, run: %s",
			l.region, silent.Round(time.Second), force)
	case !heard && up < silentBeforeRemoval:
		return status.Errorf(codes.FailedPrecondition,
			"this global node started %v ago and has received no report from region %s since: "+
				"if the region is only down, start its nodes; if it is closed permanently or never existed, run: %s",
			up.Round(time.Second), l.region, force)
	}
	return nil
}

// ReleaseRegion implements globalv1.OperatorServiceServer.
func (s *operatorService) ReleaseRegion(
	ctx context.Context, in *globalv1.ReleaseRegionRequest,
) (*globalv1.ReleaseRegionResponse, error) {
	l, err := s.shard(ctx, in.GetRegion())
	if err != nil {
		return nil, err
	}
	until, err := untilAfter(in.GetForMs(), time.Now().Add(defaultRelease).UnixMilli())
	if err != nil {
		return nil, err
	}
	out := &globalv1.ReleaseRegionResponse{UntilUnixMs: until}
	l.withDirectory(func(c *directory.Core) { out.Held = uint64(len(c.BrakedApps())) })
	return out, writeOverride(ctx, l.shardStore, tableReleases, l.region, until, 0)
}

// DrainRegion implements globalv1.OperatorServiceServer.
func (s *operatorService) DrainRegion(
	ctx context.Context, in *globalv1.DrainRegionRequest,
) (*globalv1.DrainRegionResponse, error) {
	l, err := s.shard(ctx, in.GetRegion())
	if err != nil {
		return nil, err
	}
	until, err := untilAfter(in.GetForMs(), math.MaxInt64)
	if err != nil {
		return nil, err
	}
	if in.GetUndo() {
		until = 0
	}
	out := &globalv1.DrainRegionResponse{}
	l.withDirectory(func(c *directory.Core) { out.Apps = uint64(c.Present()) })
	return out, writeOverride(ctx, l.shardStore, tableDrains, l.region, until, s.shards.orderFloor.next())
}

// untilAfter returns the time `ms` milliseconds from now in Unix milliseconds. If ms is
// zero, it returns `otherwise`.
func untilAfter(ms, otherwise int64) (int64, error) {
	switch {
	case ms == 0:
		return otherwise, nil
	case ms < 0 || ms > int64(365*24*time.Hour/time.Millisecond):
		return 0, status.Errorf(codes.InvalidArgument, "duration of %d ms is out of range: want at most one year", ms)
	}
	return time.Now().UnixMilli() + ms, nil
}

// shard returns the shard of a region, or an error if the region is not in the list or
// cannot be served.
func (s *operatorService) shard(ctx context.Context, name string) (*shard, error) {
	region := fleet.Region(name)
	if err := region.Check(); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	if err := s.checkServing(); err != nil {
		return nil, err
	}
	l := s.shards.listed(region)
	if l == nil {
		return nil, status.Errorf(codes.NotFound, "region %q is not in the list of regions: see 'firebreak region list'", name)
	}
	if err := l.ready(ctx); err != nil {
		return nil, status.Errorf(codes.Unavailable, "region %s: %v", name, err)
	}
	return l, nil
}

// writeOverride stores an operator's order about a region, which replaces the previous
// one. It returns once this node applies it.
func writeOverride(ctx context.Context, l *shardStore, table string, region fleet.Region, until, minNumber int64) error {
	who, _ := rpc.PeerID(ctx)
	var row store.Row
	commit, err := l.store.Update(ctx, func(tx store.Tx) error {
		have, ok, err := tx.Get(table, record.Of(string(region)))
		number := max(time.Now().UnixMilli(), minNumber)
		if err == nil && ok {
			number = max(number, have[1].Int+1)
		}
		row = store.Row{record.Of(string(region)), record.Of(number), record.Of(until), record.Of(who.String())}
		if err != nil {
			return err
		}
		return tx.Put(table, row)
	})
	if err != nil {
		return status.Errorf(codes.Unavailable, "write %s of region %s: %v", table, region, err)
	}
	l.applyRow(table, row, commit.Point)
	l.onBatch()
	return nil
}
