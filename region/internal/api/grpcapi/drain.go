package grpcapi

import (
	"context"
	"errors"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/unwritable"
	"github.com/firebreak-dev/firebreak/region/table"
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
	w, ids, err := s.Drains.DrainMachines(ctx, names, drained)
	isUnknown := func() bool { return errors.As(err, new(*ledger.UnknownError)) }
	if hasDaemon := s.Daemons.CheckFullList() != nil; drained && hasDaemon && isUnknown() {
		// A running machine that was withdrawn by hand has no row until its daemon has compared them.
		s.AskForList()
		for until := time.Now().Add(comparisonWait); isUnknown() && time.Now().Before(until) && backoff.Wait(ctx, comparisonPause) == nil; {
			w, ids, err = s.Drains.DrainMachines(ctx, names, drained)
		}
	}
	if err != nil {
		return nil, grpcError(err)
	}
	return &regionv1.DrainMachinesResponse{Written: drainProto(w), Ids: idStrings(ids)}, nil
}

// ShareMachines implements the service.
func (s *Server) ShareMachines(ctx context.Context, req *regionv1.ShareMachinesRequest) (*regionv1.ShareMachinesResponse, error) {
	names, err := checkIDs(req.GetIds())
	if err != nil {
		return nil, grpcError(err)
	}
	if err := trait.CheckShare(req.GetPercent()); err != nil {
		return nil, grpcError(&invalidError{err})
	}
	if err := s.waitLoaded(ctx); err != nil {
		return nil, grpcError(err)
	}
	set := s.Ledger.SetShare
	if req.GetBeforeStart() {
		set = s.Ledger.SetShareBeforeStart
	}
	w, ids, err := set(ctx, names, req.GetPercent())
	if err != nil {
		return nil, grpcError(err)
	}
	return &regionv1.ShareMachinesResponse{Written: writtenProto(w), Ids: idStrings(ids)}, nil
}

// drainWorker drains this node's worker, or undrains it.
func (s *Server) drainWorker(ctx context.Context, draining bool) (*regionv1.SetWorkerResponse, error) {
	state := table.WorkerActive
	if draining {
		state = table.WorkerDraining
	}
	w, err := s.Drains.SetWorkerState(ctx, state)
	if err != nil {
		return nil, grpcError(err)
	}
	return &regionv1.SetWorkerResponse{Written: drainProto(w)}, nil
}

func drainProto(r unwritable.Result) *regionv1.Written {
	out := writtenProto(r.Written)
	out.Unsaved = r.Unsaved
	return out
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
