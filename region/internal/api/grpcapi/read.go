package grpcapi

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
)

// These limits apply to one message of an answer.
const (
	rowsPerMessage  = 256
	bytesPerMessage = 1 << 20
)

// GetMachine implements the service.
func (s *Server) GetMachine(ctx context.Context, req *regionv1.GetMachineRequest) (*regionv1.GetMachineResponse, error) {
	if err := s.checkFence(ctx); err != nil {
		return nil, err
	}
	id := fleet.MachineID(req.GetId())
	if err := id.Check(); err != nil {
		return nil, grpcError(&invalidError{err})
	}
	if err := s.waitAfterIndexed(ctx, req.GetAfter()); err != nil {
		return nil, grpcError(err)
	}
	found, err := s.Reader.Machines(ctx, s.Hub.MachineKeys(id))
	if err != nil {
		return nil, grpcError(err)
	}
	claims := slices.DeleteFunc(found, func(m *regionv1.Machine) bool { return m == nil })
	slices.SortFunc(claims, func(a, b *regionv1.Machine) int {
		return cmp.Or(cmp.Compare(b.GetEpoch(), a.GetEpoch()), cmp.Compare(b.GetWorker(), a.GetWorker()))
	})
	return &regionv1.GetMachineResponse{Claims: claims}, nil
}

// ListMachines implements the service. Machines are sorted by id, with suspect ones
// last. If the request has a limit, suspect machines are not moved to the end.
func (s *Server) ListMachines(req *regionv1.ListMachinesRequest, stream regionv1.RegionService_ListMachinesServer) error {
	if err := s.checkFence(stream.Context()); err != nil {
		return err
	}
	app, worker := fleet.App(req.GetApp()), fleet.Worker(req.GetWorker())
	if app != "" {
		if err := app.Check(); err != nil {
			return grpcError(&invalidError{err})
		}
	}
	if worker != "" {
		if err := worker.Check(); err != nil {
			return grpcError(&invalidError{err})
		}
	}
	ctx := stream.Context()
	if err := s.waitAfterIndexed(ctx, req.GetAfter()); err != nil {
		return grpcError(err)
	}
	keys := s.Hub.Keys(app, worker)
	if from := req.GetFrom(); from != "" {
		var err error
		if keys, err = keysAfter(keys, from); err != nil {
			return grpcError(err)
		}
	}
	return grpcError(s.listKeys(keys, req, stream))
}

// matchesRequest reports whether a machine belongs into the requested list.
func matchesRequest(m *regionv1.Machine, req *regionv1.ListMachinesRequest) bool {
	return m != nil && (req.GetApp() == "" || m.GetApp() == req.GetApp()) &&
		(m.GetState() != regionv1.MachineState_MACHINE_STATE_ENDED || req.GetEnded())
}

// keysAfter returns the keys after a cursor. A cursor has the form ID/WORKER; the machine and the
// worker may be gone by now.
func keysAfter(keys []machineindex.Key, cursor string) ([]machineindex.Key, error) {
	id, worker, ok := strings.CutLast(cursor, "/")
	if !ok {
		return nil, invalid("%q is not a valid page cursor: pass the field 'after' of the previous response", cursor)
	}
	place := machineindex.Key{ID: fleet.MachineID(id), Worker: fleet.Worker(worker)}
	at, found := slices.BinarySearchFunc(keys, place, machineindex.Key.Compare)
	if found {
		at++
	}
	return keys[at:], nil
}

// listKeys sends machines up to the request's limit, and then the cursor of the next page if there is one.
func (s *Server) listKeys(keys []machineindex.Key, req *regionv1.ListMachinesRequest, stream regionv1.RegionService_ListMachinesServer) error {
	paged := req.GetLimit() > 0 || req.GetFrom() != ""
	left := cmp.Or(int(req.GetLimit()), len(keys))
	var last *regionv1.Machine
	var suspects []*regionv1.Machine
	for part := range slices.Chunk(keys, rowsPerMessage) {
		found, err := s.Reader.Machines(stream.Context(), part)
		if err != nil {
			return err
		}
		var page []*regionv1.Machine
		for _, m := range found {
			switch {
			case !matchesRequest(m, req):
			case m.GetSuspect() && !paged:
				suspects = append(suspects, m)
			case left == 0: // there is a next page
				next := &regionv1.ListMachinesResponse{After: last.GetId() + "/" + last.GetWorker()}
				return errors.Join(sendMachines(stream, page), stream.Send(next))
			default:
				page = append(page, m)
				last = m
				left--
			}
		}
		if err := sendMachines(stream, page); err != nil {
			return err
		}
	}
	return sendMachines(stream, suspects)
}

func sendMachines(stream regionv1.RegionService_ListMachinesServer, list []*regionv1.Machine) error {
	size, from := 0, 0
	for i, m := range list {
		if size += proto.Size(m); size > bytesPerMessage || i-from >= rowsPerMessage {
			if err := stream.Send(&regionv1.ListMachinesResponse{Machines: list[from:i]}); err != nil {
				return err
			}
			size, from = proto.Size(m), i
		}
	}
	if from == len(list) {
		return nil
	}
	return stream.Send(&regionv1.ListMachinesResponse{Machines: list[from:]})
}
