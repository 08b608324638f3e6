package grpcapi

import (
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const appsPerMessage = 2000

// CountMachines implements the service. It needs no reader of the database.
func (s *Server) CountMachines(_ *regionv1.CountMachinesRequest, stream regionv1.RegionService_CountMachinesServer) error {
	if err := s.checkFence(stream.Context()); err != nil {
		return err
	}
	// Coverage is read first, so that the counts of a ready node include what made it ready.
	coverage := s.Coverage()
	if err := s.waitAfterIndexed(stream.Context(), nil); err != nil {
		return grpcError(err)
	}
	var apps []*regionv1.CountedApp
	for app, count := range s.Hub.HealthByApp() {
		if app.Check() != nil {
			continue // a forged name may not even be UTF-8, which would fail the whole answer
		}
		if len(apps) == appsPerMessage {
			if err := stream.Send(&regionv1.CountMachinesResponse{Apps: apps}); err != nil {
				return err
			}
			apps = nil
		}
		apps = append(apps, &regionv1.CountedApp{App: string(app), Count: count.Proto()})
	}
	return stream.Send(&regionv1.CountMachinesResponse{Apps: apps, Coverage: coverage})
}
