package grpcapi

import (
	"context"
	"errors"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
)

// How long a drain of an unknown machine waits for the daemon, and how often it looks.
const (
	comparisonWait  = 4 * time.Second
	comparisonPause = 100 * time.Millisecond
)

// DrainMachines implements the service.
func (s *Server) DrainMachines(ctx context.Context, req *regionv1.DrainMachinesRequest) (*regionv1.DrainMachinesResponse, error) {
	names, err := checkIDs(req.GetIds())
	if err != nil {
		return nil, grpcError(err)
	}
	if err := s.waitLoaded(ctx); err != nil {
		return nil, grpcError(err)
	}
	drained := !req.GetUndo()
	w, ids, err := s.Ledger.SetDrained(ctx, names, drained)
	isUnknown := func() bool { return errors.As(err, new(*ledger.UnknownError)) }
	if hasDaemon := s.Daemons.CheckFullList() != nil; drained && hasDaemon && isUnknown() {
		// A running machine that was withdrawn by hand has no row until its daemon has compared them.
		s.AskForList()
		for until := time.Now().Add(comparisonWait); isUnknown() && time.Now().Before(until) && backoff.Wait(ctx, comparisonPause) == nil; {
			w, ids, err = s.Ledger.SetDrained(ctx, names, drained)
		}
	}
	if err != nil {
		return nil, grpcError(err)
	}
	return &regionv1.DrainMachinesResponse{Written: writtenProto(w), Ids: idStrings(ids)}, nil
}

// checkIDs validates the ids of a request.
func checkIDs(names []string) ([]fleet.MachineID, error) {
	if n := len(names); n > maxIDs {
		return nil, invalid("%d ids are over the limit of %d", n, maxIDs)
	}
	ids := make([]fleet.MachineID, len(names))
	for i, id := range names {
		ids[i] = fleet.MachineID(id)
		if err := ids[i].Check(); err != nil {
			return nil, invalid("id %d: %w", i+1, err)
		}
	}
	return ids, nil
}
