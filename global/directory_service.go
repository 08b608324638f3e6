package global

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// directoryService implements globalv1.DirectoryServiceServer for routers and
// operators.
type directoryService struct {
	globalv1.UnimplementedDirectoryServiceServer
	fleet        string
	self         string // the name of this node
	shards       *shards
	followers    *followers
	checkServing func() error
	frozen       func() bool // reports whether an operator has frozen this node's egress
	now          func() instant.Instant
	status       func(context.Context, *globalv1.StatusRequest) *globalv1.StatusResponse
	metrics      *metrics
}

// Status implements globalv1.DirectoryServiceServer.
func (s *directoryService) Status(ctx context.Context, in *globalv1.StatusRequest) (*globalv1.StatusResponse, error) {
	return s.status(ctx, in), nil
}

// Lookup implements globalv1.DirectoryServiceServer.
func (s *directoryService) Lookup(_ context.Context, in *globalv1.LookupRequest) (*globalv1.LookupResponse, error) {
	app := fleet.App(in.GetApp())
	if err := app.Check(); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	if err := s.checkServing(); err != nil {
		return nil, err
	}
	out := &globalv1.LookupResponse{}
	for _, l := range s.shards.sorted() {
		l.withDirectory(func(c *directory.Core) {
			if class := c.Class(app); class > 0 && !c.Removed() {
				now := s.now()
				out.Regions = append(out.Regions, &globalv1.Found{
					Region: string(l.region), Class: uint32(class), ConfirmedAgeMs: ageMs(c, now),
					Held: c.Braked(app), Draining: c.Override(directory.Drain).Until > now.UnixMilli(), HomeOnly: c.HomeOnly(),
				})
			}
		})
	}
	return out, nil
}

// ListRegions implements globalv1.DirectoryServiceServer.
func (s *directoryService) ListRegions(context.Context, *globalv1.ListRegionsRequest) (*globalv1.ListRegionsResponse, error) {
	if err := s.checkServing(); err != nil {
		return nil, err
	}
	out := &globalv1.ListRegionsResponse{}
	for _, l := range s.shards.allListed() {
		info := &globalv1.RegionInfo{Region: string(l.region)}
		l.withDirectory(func(c *directory.Core) {
			now := s.now()
			g, _ := c.Generation()
			info.Generation, info.Apps, info.ConfirmedAgeMs = wire.EncodeGeneration(g), uint64(c.Present()), ageMs(c, now)
			info.DrainedUntilUnixMs = untilIfActive(c.Override(directory.Drain), now)
			info.HomeOnly = c.HomeOnly()
			info.ReleasedUntilUnixMs = untilIfActive(c.Override(directory.Release), now)
			if r, ok := c.Region(); ok {
				info.Record = wire.EncodeRegion(r)
			}
			for _, w := range c.Confirmed(now) {
				info.Reporters = append(info.Reporters, string(w))
			}
			for _, app := range c.BrakedApps() {
				info.Held = append(info.Held, string(app))
			}
		})
		info.Conflicting = l.conflicts.gateways(wire.DecodeGeneration(info.GetGeneration()), s.now().Time())
		out.Regions = append(out.Regions, info)
	}
	return out, nil
}

func ageMs(c *directory.Core, now instant.Instant) int64 {
	if age, ok := c.Age(now); ok {
		return age.Milliseconds()
	}
	return -1
}

// untilIfActive returns the end of an operator's order in Unix milliseconds, or zero if
// it is over.
func untilIfActive(o directory.Override, now instant.Instant) int64 {
	if o.Until <= now.UnixMilli() {
		return 0
	}
	return o.Until
}
