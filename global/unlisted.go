package global

import (
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

const (
	unlistedFor = 30 * time.Second // refused gateways try again within seconds, so a region without attempts for this long has stopped
	maxUnlisted = 100              // number of regions
)

// unlistedRegions has the regions that report to this node but are not in the list of
// regions. Usually an operator removed them and their nodes still run. Safe for
// concurrent use.
type unlistedRegions struct {
	mu   sync.Mutex
	last map[fleet.Region]unlistedReport
}

type unlistedReport struct {
	at         time.Time
	generation appreport.Generation
	removed    bool // the region was removed; otherwise it was never in the list
}

func (s *unlistedRegions) record(region fleet.Region, one unlistedReport) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == nil {
		s.last = map[fleet.Region]unlistedReport{}
	}
	if _, had := s.last[region]; had || len(s.last) < maxUnlisted {
		s.last[region] = one
	}
}

// forget drops a region that is in the list again.
func (s *unlistedRegions) forget(region fleet.Region) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.last, region)
}

// alarms returns one alarm per region. The texts are equal at all global nodes, so that
// the fleet shows each only once.
func (s *unlistedRegions) alarms(now time.Time) (out alarm.Findings) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, region := range slices.Sorted(maps.Keys(s.last)) {
		one := s.last[region]
		switch {
		case now.Sub(one.at) > unlistedFor:
			delete(s.last, region)
		case one.removed:
			out.Raise(alarm.RemovedRegionRuns, alarm.Args{"region": string(region)})
		default:
			out.Raise(alarm.RegionNotListed, alarm.Args{"region": string(region), "generation": one.generation.String()})
		}
	}
	return out
}

// notListedError refuses a gateway whose region is not in the list. The gateway reads the cause
// in the detail.
func notListedError(region fleet.Region, g appreport.Generation) error {
	s := status.Newf(codes.FailedPrecondition, "region %s is not in the list of regions; to add it: %s", region, fleet.Command("region", "add", string(region), "--generation", g.String()))
	if detailed, err := s.WithDetails(&clusterv1.Alarm{Cause: string(alarm.RegionNotListed)}); err == nil {
		s = detailed
	}
	return s.Err()
}
