package appstate

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
)

// Claim is a worker's claim of a machine, with its region.
type Claim struct {
	Region string
	*regionv1.Machine
}

// State is an app as collected from a watch.
type State struct {
	Found    map[[3]string]Claim // by region, worker and id
	Parts    []coverage.Part
	Complete bool

	statuses map[string]*routerv1.RegionStatus // the last one of each region
}

// errCollected ends the watch when all regions have sent their machines.
var errCollected = status.Error(codes.Aborted, "all regions have sent their machines")

// Collect watches an app until all regions have sent their machines. If ctx ends
// earlier, it returns the machines so far and marks the regions that have not sent all of
// theirs. known is what the directory says about the app.
func Collect(ctx context.Context, r Router, app string, hello *routerv1.WatchHello, known []directory.AppStatus) (*State, error) {
	s := &State{Found: map[[3]string]Claim{}, statuses: map[string]*routerv1.RegionStatus{}}
	whole, told := false, map[string]bool{}
	err := Follow(ctx, r, app, hello, func(resp *routerv1.WatchResponse) error {
		region := resp.GetRegion()
		switch e := resp.GetEvent().(type) {
		case *routerv1.WatchResponse_Machine:
			s.Found[[3]string{region, e.Machine.GetWorker(), e.Machine.GetId()}] = Claim{region, e.Machine}
		case *routerv1.WatchResponse_Gone:
			delete(s.Found, [3]string{region, e.Gone.GetWorker(), e.Gone.GetId()})
		case *routerv1.WatchResponse_Status:
			if resp.GetApp() != "" {
				s.statuses[region] = e.Status
			}
		case *routerv1.WatchResponse_Synced:
			told[region] = true
		case *routerv1.WatchResponse_AppSynced:
			s.Parts, s.Complete, whole = coverage.FromProtos(e.AppSynced.GetCoverage()), e.AppSynced.GetComplete(), true
			return errCollected
		}
		return nil
	})
	switch {
	case whole:
		return s, nil
	case ctx.Err() == nil:
		return nil, err
	}
	for _, st := range known {
		s.Parts = append(s.Parts, s.partSoFar(st, told[string(st.Region)], directory.Lists(known)))
	}
	return s, nil
}

// partSoFar returns a region's coverage in a watch that was cut short. synced says that the region has sent
// all its machines, and listed that the directory has the app somewhere.
func (s *State) partSoFar(st directory.AppStatus, synced, listed bool) coverage.Part {
	if last := s.statuses[string(st.Region)]; last != nil {
		if p := coverage.FromProto(last.GetCoverage()); synced || p.State != coverage.Live {
			return p
		}
	} else if listed && st.MayPrune() {
		return st.Part
	}
	return coverage.Part{Region: st.Region, State: coverage.Timeout, Detail: "it did not send all its machines in time: try again"}
}

// Machines returns the machines with what is known of their regions, in no order.
func (s *State) Machines(regions []*routerv1.RegionInfo) (out []endpoint.Machine) {
	covered, byName := map[string]bool{}, map[string]*routerv1.RegionInfo{}
	for _, r := range regions {
		byName[r.GetRegion()] = r
	}
	for _, p := range s.Parts {
		covered[string(p.Region)] = p.State.Covered()
	}
	for _, c := range s.Found {
		r := byName[c.Region]
		out = append(out, endpoint.Machine{Machine: c.Machine, Region: c.Region, Locality: r.GetLocality(), Silent: !covered[c.Region], Drained: r.GetDraining()})
	}
	return out
}
