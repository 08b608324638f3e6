package global

import (
	"context"
	"fmt"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/global/issuer"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// kindHomeOnly is a kind of row in the issuer's table. Its key is a region, and its data "true" or
// "false".
const kindHomeOnly = "region-home-only"

// SetRegion implements globalv1.OperatorServiceServer. It returns once this node applies the setting.
func (s *operatorService) SetRegion(ctx context.Context, in *globalv1.SetRegionRequest) (*globalv1.SetRegionResponse, error) {
	if in.HomeOnly == nil {
		return nil, status.Error(codes.InvalidArgument, "the request has no setting: set the field 'home_only'")
	}
	l, err := s.shard(ctx, in.GetRegion())
	if err != nil {
		return nil, err
	}
	row := issuer.Row{Kind: kindHomeOnly, Key: string(l.region), Written: s.shards.orderFloor.next(), Data: strconv.AppendBool(nil, in.GetHomeOnly())}
	if err := putIssuerRows(ctx, s.shards.issuer, []issuer.Row{row}); err != nil {
		return nil, status.Errorf(codes.Unavailable, "write the settings of region %s: %v", l.region, err)
	}
	return &globalv1.SetRegionResponse{}, nil
}

// applyHomeOnly applies a stored row of that kind.
func (s *shards) applyHomeOnly(row issuer.Row) error {
	on, err := strconv.ParseBool(string(row.Data))
	if err != nil {
		return fmt.Errorf("home_only of region %.40q is neither true nor false", row.Key)
	}
	region := fleet.Region(row.Key)
	setting := directory.Setting{Number: row.Written, On: on}
	s.mu.Lock()
	if setting.Number > s.homeOnly[region].Number {
		s.homeOnly[region] = setting // openShard applies it if the shard is not open yet
	}
	l := s.all[region]
	s.mu.Unlock()
	if l != nil {
		l.withDirectory(func(c *directory.Core) { c.PutHomeOnly(setting) })
		l.wakeReaders()
	}
	return nil
}
