// Package nodetest is a region node in memory, as a worker's daemon sees it. It is for tests in
// virtual time; package fleettest has real nodes.
package nodetest

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Node is the node iad/w1 at 192.0.2.1. Safe for concurrent use.
type Node struct {
	regionv1.RegionServiceClient // nil: what a daemon must not call

	mu     sync.Mutex
	rows   map[string]*regionv1.Machine
	calls  []string
	writes int
	fail   func() (before, after error)
	orders chan *regionv1.InstructionsResponse // of the open stream
}

// New returns a node without machines.
func New() *Node { return &Node{rows: map[string]*regionv1.Machine{}} }

// Fail makes each write ask f first. A write that fails after it was applied has lost its answer.
func (n *Node) Fail(f func() (before, after error)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.fail = f
}

// Rows returns the machines that have not ended, by id.
func (n *Node) Rows() map[string]*regionv1.Machine {
	n.mu.Lock()
	defer n.mu.Unlock()
	return maps.Clone(n.rows)
}

// Calls returns the names of the writes that were applied since it was last called, and the number
// of machines in them.
func (n *Node) Calls() (names []string, machines int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	names, machines, n.calls, n.writes = n.calls, n.writes, nil, 0
	return names, machines
}

// LoseDisk forgets all rows, and asks the daemon for its list.
func (n *Node) LoseDisk() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.rows)
	n.orders <- listOrder
}

// Supersede tells the daemon to stop a machine.
func (n *Node) Supersede(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	order := &regionv1.InstructionsResponse_Superseded{Superseded: &regionv1.SupersededInstruction{Id: id, By: "iad/w2"}}
	n.orders <- &regionv1.InstructionsResponse{Instruction: order}
}

var listOrder = &regionv1.InstructionsResponse{
	Instruction: &regionv1.InstructionsResponse_List{List: &regionv1.ListInstruction{}},
}

func (n *Node) write(call string, machines int, apply func()) (err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.fail != nil {
		var before error
		if before, err = n.fail(); before != nil {
			return before
		}
	}
	n.calls, n.writes = append(n.calls, call), n.writes+machines
	apply()
	return err
}

// Status implements the service.
func (n *Node) Status(context.Context, *regionv1.StatusRequest, ...grpc.CallOption) (*regionv1.StatusResponse, error) {
	return &regionv1.StatusResponse{Region: "iad", Node: "w1", Grpc: "192.0.2.1:7401"}, nil
}

// Publish implements the service. A take-over gets the epoch after Above.
func (n *Node) Publish(_ context.Context, r *regionv1.PublishRequest, _ ...grpc.CallOption) (*regionv1.PublishResponse, error) {
	answer, call := &regionv1.PublishResponse{}, "publish"
	if _, err := proto.Marshal(r); err != nil || len(r.Machines) == 0 {
		return answer, err
	}
	if r.TakeOver {
		answer.Taken, call = []*regionv1.Taken{{Epoch: r.Above + 1}}, "take over"
	}
	return answer, n.write(call, len(r.Machines), func() {
		for _, m := range r.Machines {
			if m = proto.CloneOf(m); m.Health == 0 {
				m.Health = n.rows[m.Id].GetHealth()
			}
			n.rows[m.Id] = m
		}
	})
}

// SetHealth implements the service.
func (n *Node) SetHealth(_ context.Context, r *regionv1.SetHealthRequest, _ ...grpc.CallOption) (*regionv1.SetHealthResponse, error) {
	return &regionv1.SetHealthResponse{}, n.write("health", 0, func() {
		for _, h := range r.Health {
			n.rows[h.Id] = proto.CloneOf(n.rows[h.Id])
			n.rows[h.Id].Health = h.Status
		}
	})
}

// Withdraw implements the service.
func (n *Node) Withdraw(_ context.Context, r *regionv1.WithdrawRequest, _ ...grpc.CallOption) (*regionv1.WithdrawResponse, error) {
	return &regionv1.WithdrawResponse{}, n.write("withdraw", len(r.Ids), func() {
		for _, id := range r.Ids {
			delete(n.rows, id)
		}
	})
}

// Move implements the service.
func (n *Node) Move(_ context.Context, r *regionv1.MoveRequest, _ ...grpc.CallOption) (*regionv1.MoveResponse, error) {
	if n.Rows()[r.Id] == nil {
		return nil, status.Error(codes.NotFound, "no such machine")
	}
	return &regionv1.MoveResponse{}, nil
}

// ReportProblems accepts a report and forgets it.
func (n *Node) ReportProblems(context.Context, *regionv1.ReportProblemsRequest, ...grpc.CallOption) (*regionv1.ReportProblemsResponse, error) {
	return &regionv1.ReportProblemsResponse{}, nil
}

// stream is a stream of answers, which a function gives.
type stream[T any] struct {
	grpc.ClientStream
	next func() (*T, error)
}

func (s stream[T]) Recv() (*T, error)                   { return s.next() }
func (s stream[T]) CloseAndRecv() (*T, error)           { return s.next() }
func (stream[T]) Send(*regionv1.ReconcileRequest) error { return nil }

// ListMachines implements the service.
func (n *Node) ListMachines(context.Context, *regionv1.ListMachinesRequest, ...grpc.CallOption) (regionv1.RegionService_ListMachinesClient, error) {
	rows := slices.Collect(maps.Values(n.Rows()))
	return stream[regionv1.ListMachinesResponse]{next: func() (*regionv1.ListMachinesResponse, error) {
		if len(rows) == 0 {
			return nil, io.EOF
		}
		answer := &regionv1.ListMachinesResponse{Machines: []*regionv1.Machine{proto.CloneOf(rows[0])}}
		rows = rows[1:]
		return answer, nil
	}}, nil
}

// Reconcile takes every call for a confirmation.
func (n *Node) Reconcile(context.Context, ...grpc.CallOption) (regionv1.RegionService_ReconcileClient, error) {
	return stream[regionv1.ReconcileResponse]{next: func() (*regionv1.ReconcileResponse, error) {
		return &regionv1.ReconcileResponse{}, n.write("confirm", 0, func() {})
	}}, nil
}

// Instructions implements the service.
func (n *Node) Instructions(ctx context.Context, _ *regionv1.InstructionsRequest, _ ...grpc.CallOption) (regionv1.RegionService_InstructionsClient, error) {
	orders := make(chan *regionv1.InstructionsResponse, 100) // more than a test sends at once
	orders <- listOrder
	n.mu.Lock()
	defer n.mu.Unlock()
	n.orders = orders
	return stream[regionv1.InstructionsResponse]{next: func() (*regionv1.InstructionsResponse, error) {
		select {
		case order := <-orders:
			return order, nil
		case <-ctx.Done():
			return nil, errors.New("the stream has ended")
		}
	}}, nil
}
