package grpcapi

import (
	"context"
	"errors"
	"io"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/jsoncolumn"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/api/barrier"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// maxIDs limits the ids of one request.
const maxIDs = ledger.MaxList

// Publish implements the service.
func (s *Server) Publish(ctx context.Context, req *regionv1.PublishRequest) (*regionv1.PublishResponse, error) {
	list := s.newMachineList(record.MaxRecords, record.MaxChangeset)
	list.takeOver = req.GetTakeOver()
	for _, m := range req.GetMachines() {
		if err := list.add(m); err != nil {
			return nil, grpcError(err)
		}
	}
	if err := s.waitLoaded(ctx); err != nil {
		return nil, grpcError(err)
	}
	if list.takeOver {
		out, err := s.takeOver(ctx, list, req.GetAbove())
		return out, grpcError(err)
	}
	if req.GetAbove() > 0 {
		return nil, grpcError(invalid("the field 'above' is valid only in a take-over of a machine from another worker: set the field 'take_over', or omit 'above'"))
	}
	w, err := s.Ledger.Publish(withPacing(ctx), list.items)
	if err != nil {
		return nil, grpcError(err)
	}
	return &regionv1.PublishResponse{Written: writtenProto(w)}, nil
}

// withPacing keeps the node from delaying a call that the daemon has limited itself.
func withPacing(ctx context.Context) context.Context {
	if len(metadata.ValueFromIncomingContext(ctx, fleet.PacedHeader)) == 0 {
		return ctx
	}
	return throttle.WithMode(ctx, throttle.Never)
}

// PublishStream implements the service.
func (s *Server) PublishStream(stream regionv1.RegionService_PublishStreamServer) error {
	ctx, end := s.Ledger.Announce(stream.Context())
	defer end()
	list := s.newMachineList(ledger.MaxList, ledger.MaxListBytes)
	for {
		req, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		if err := list.add(req.GetMachine()); err != nil {
			return grpcError(err)
		}
	}
	if err := s.waitLoaded(stream.Context()); err != nil {
		return grpcError(err)
	}
	w, err := s.Ledger.PublishList(ctx, list.items)
	if err != nil {
		return grpcError(err)
	}
	return stream.SendAndClose(&regionv1.PublishStreamResponse{Written: writtenProto(w)})
}

// Reconcile implements the service.
func (s *Server) Reconcile(stream regionv1.RegionService_ReconcileServer) error {
	r, confirmed, err := s.reconcile(stream)
	switch c := status.Code(grpcError(err)); {
	case err == nil:
		s.ListEvents.ListAccepted(confirmed)
	case c == codes.InvalidArgument || c == codes.FailedPrecondition || c == codes.PermissionDenied:
		s.ListEvents.ListRefused(err)
	}
	if err != nil {
		return grpcError(err)
	}
	s.reportBulkRemoval(stream.Context(), "a reconcile with allow_shrink", r.Written.BulkRemoval)
	return stream.SendAndClose(&regionv1.ReconcileResponse{
		Written: writtenProto(r.Written), Ended: idStrings(r.Ended), Destroyed: idStrings(r.Destroyed),
	})
}

// reportBulkRemoval notifies ListEvents if a call ended most of the worker's machines.
func (s *Server) reportBulkRemoval(ctx context.Context, what string, loss ledger.BulkRemoval) {
	if len(loss.Ended) == 0 {
		return
	}
	from := "over HTTP"
	if rpc.IsLocal(ctx) {
		from = "through the node's socket"
	} else if by := caller(ctx); by != "" {
		from = "from " + by
	}
	s.ListEvents.BulkRemoved(what+" "+from, loss)
}

// reconcile handles a full list, and reports whether a person confirmed the rows in place of one.
func (s *Server) reconcile(stream regionv1.RegionService_ReconcileServer) (out ledger.Reconciled, byPerson bool, err error) {
	ctx, end := s.Ledger.Announce(stream.Context())
	defer end()
	list := s.newMachineList(ledger.MaxList, ledger.MaxListBytes)
	var shrink, keep, confirm bool
	for first := true; ; first = false {
		req, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return out, false, err
		}
		if o := req.GetOptions(); o != nil {
			if !first {
				return out, false, invalid("the options must be the first message of the stream")
			}
			shrink, keep, confirm = o.GetAllowShrink(), o.GetKeepAddresses(), o.GetConfirm()
			byPerson = confirm && !o.GetCompared()
			continue
		}
		if confirm {
			return out, false, invalid("the option 'confirm' cannot be combined with a list of machines: it confirms those that are already published")
		}
		if err := list.add(req.GetMachine()); err != nil {
			return out, false, err
		}
	}
	if err := s.waitLoaded(stream.Context()); err != nil {
		return out, false, err
	}
	if keep {
		if err := s.Ledger.CheckAddressesKept(stream.Context(), list.items); err != nil {
			return out, false, err
		}
	}
	// An exclusive daemon publishes the restored machines that it lists, and may have a source that fails.
	if byPerson || confirm && s.Daemons.CheckFullList() == nil {
		if err := s.Ledger.ConfirmRestored(stream.Context()); err != nil {
			return out, false, err
		}
	}
	if confirm {
		out, err = s.Ledger.Confirm(stream.Context())
	} else if err = s.Daemons.CheckFullList(); err == nil {
		out, err = s.Ledger.Reconcile(ctx, list.items, shrink)
	}
	return out, byPerson, err
}

// Withdraw implements the service.
func (s *Server) Withdraw(ctx context.Context, req *regionv1.WithdrawRequest) (*regionv1.WithdrawResponse, error) {
	why, err := machine.CheckWhy(req.GetWhy())
	if err != nil {
		return nil, grpcError(&invalidError{err})
	}
	names := req.GetIds()
	if req.GetMissing() {
		names = slices.Concat(names, s.Daemons.Missing())
		defer s.AskForList() // so that the daemon sees that they have ended
	}
	ids, err := checkIDs(names)
	if err != nil {
		return nil, grpcError(err)
	}
	if err := s.waitLoaded(ctx); err != nil {
		return nil, grpcError(err)
	}
	w, unknown, err := s.Ledger.Withdraw(withPacing(ctx), ids, why)
	if err != nil {
		return nil, grpcError(err)
	}
	if !req.GetMissing() { // then an operator has answered an alarm about these machines
		s.reportBulkRemoval(ctx, "one withdrawal", w.BulkRemoval)
	}
	return &regionv1.WithdrawResponse{Written: writtenProto(w), Unknown: idStrings(unknown)}, nil
}

// SetHealth implements the service.
func (s *Server) SetHealth(ctx context.Context, req *regionv1.SetHealthRequest) (*regionv1.SetHealthResponse, error) {
	rows := make([]table.HealthRow, len(req.GetHealth()))
	for i, h := range req.GetHealth() {
		var err error
		if rows[i], err = machine.CheckHealth(h); err != nil {
			return nil, grpcError(invalid("health %d: %w", i+1, err))
		}
	}
	if err := s.waitLoaded(ctx); err != nil {
		return nil, grpcError(err)
	}
	w, err := s.Ledger.SetHealth(ctx, rows)
	if err != nil {
		return nil, grpcError(err)
	}
	return &regionv1.SetHealthResponse{Written: writtenProto(w)}, nil
}

// SetWorker implements the service.
func (s *Server) SetWorker(ctx context.Context, req *regionv1.SetWorkerRequest) (*regionv1.SetWorkerResponse, error) {
	addresses, err := machine.CheckAddresses(req.GetAddresses())
	if err == nil {
		err = jsoncolumn.Check("capacity", req.GetCapacity())
	}
	if err != nil {
		return nil, grpcError(&invalidError{err})
	}
	if n := len(req.GetCapacity()); n > fleet.MaxMetadata {
		return nil, grpcError(invalid("capacity of %d bytes is over the limit of %d", n, fleet.MaxMetadata))
	}
	if req.GetOnlyDraining() {
		return s.drainWorker(ctx, req.GetDraining())
	}
	w, err := s.Ledger.SetWorker(ctx, func(row *table.Worker) {
		row.State = table.WorkerActive
		row.Addresses = addresses
		row.SetCapacity(req.GetCapacity())
		if req.GetDraining() {
			row.State = table.WorkerDraining
		}
	})
	if err != nil {
		return nil, grpcError(err)
	}
	return &regionv1.SetWorkerResponse{Written: writtenProto(w)}, nil
}

// machineList collects the validated machines of a request and enforces limits.
type machineList struct {
	self                  fleet.Worker
	boot                  machine.Boot
	maxMachines, maxBytes int
	takeOver              bool // the request takes machines over; see existingCopy

	items     []machine.Input
	usedBytes int
	positions map[fleet.MachineID]int // in items, counted from 1
}

func (s *Server) newMachineList(maxMachines, maxBytes int) *machineList {
	boot := machine.Boot{ID: s.Ledger.Boot()}
	return &machineList{self: s.Worker, boot: boot, maxMachines: maxMachines, maxBytes: maxBytes, positions: map[fleet.MachineID]int{}}
}

// add validates the next machine. An error names its position in the list.
func (l *machineList) add(m *regionv1.Machine) error {
	at := len(l.items) + 1
	switch {
	case m == nil:
		return invalid("machine %d is empty", at)
	case at > l.maxMachines:
		return invalid("machine %d: the list is over the limit of %d machines", at, l.maxMachines)
	case l.usedBytes+proto.Size(m) > l.maxBytes:
		return invalid("machine %d: the list is over the limit of %d bytes", at, l.maxBytes)
	}
	check := machine.Check
	if l.takeOver && namesExistingCopy(m) {
		check = existingCopy
	}
	in, err := check(l.self, m)
	if err == nil && !in.Existing {
		in.Machine, err = l.boot.Stamp(in.Machine)
	}
	if err != nil {
		return invalid("machine %d: %w", at, err)
	}
	if first, ok := l.positions[in.Machine.ID]; ok {
		return invalid("machine %d: duplicate id %q, first used by machine %d", at, in.Machine.ID, first)
	}
	l.positions[in.Machine.ID] = at
	l.usedBytes += proto.Size(m)
	l.items = append(l.items, in)
	return nil
}

func writtenProto(w ledger.Written) *regionv1.Written {
	out := &regionv1.Written{Changed: w.Changed, Unchanged: w.Unchanged, DelayedMs: w.Delayed.Milliseconds(), Destroyed: idStrings(w.Destroyed), Hidden: idStrings(w.Hidden)}
	for _, p := range w.Points {
		out.Points = append(out.Points, barrier.PositionToProto(p))
	}
	for _, p := range w.Standing {
		out.Standing = append(out.Standing, barrier.PositionToProto(p))
	}
	return out
}

func idStrings(ids []fleet.MachineID) []string {
	out := make([]string, len(ids))
	for i, id := range ids {
		out[i] = string(id)
	}
	return out
}
