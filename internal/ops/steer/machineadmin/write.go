package machineadmin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Longer or larger lists of machines are sent as a stream.
const (
	unaryRows  = 1000 // see countRows
	unaryBytes = 1 << 20
)

// Written is the answer of commands that write machines.
type Written struct {
	Changed   uint64      `json:"changed"`
	Unchanged uint64      `json:"unchanged"`
	Points    []string    `json:"points"`   // positions of the changesets, for wait; format node/boot/bits@version
	Standing  []string    `json:"standing"` // positions of the changesets that earlier wrote what did not change
	Unknown   []string    `json:"unknown,omitempty"`
	Ended     []string    `json:"ended,omitempty"`
	Destroyed []string    `json:"destroyed,omitempty"` // not shown, because their id was destroyed
	Hidden    []string    `json:"hidden,omitempty"`    // not shown, because another worker took them over
	Taken     []TakenOver `json:"taken,omitempty"`     // set by takeover
	Epoch     uint64      `json:"epoch,omitempty"`     // set by move: the new copy takes over above this epoch
	Next      string      `json:"next,omitempty"`      // set by move: the next command to run
}

// TakenOver is one machine in the answer of machine takeover.
type TakenOver struct {
	ID     string   `json:"id"`
	Epoch  uint64   `json:"epoch"`
	Others []string `json:"others"` // region/worker of other copies that are still shown
	Next   string   `json:"next"`
}

// WrittenOf converts a node's answer to a write.
func WrittenOf(w *regionpb.Written) Written {
	return Written{
		Changed: w.GetChanged(), Unchanged: w.GetUnchanged(), Destroyed: w.GetDestroyed(), Hidden: w.GetHidden(),
		Points: client.PointTexts(w.GetPoints()), Standing: client.PointTexts(w.GetStanding()),
	}
}

// Writer writes lists of machines to the client's region node. The client's timeout applies to each
// transaction of a long list. If writing stops early, the error says so.
type Writer struct {
	Client *client.Client
	Note   func(format string, args ...any) // reports machines of other workers, which are left out
}

// Publish adds machines, or replaces them.
func (w Writer) Publish(ctx context.Context, list List) (Written, error) {
	return w.write(ctx, list, func(ctx context.Context, n node, machines []*regionpb.Machine) (Written, error) {
		req := &regionpb.PublishRequest{Machines: machines}
		if countRows(machines) <= unaryRows && proto.Size(req) <= unaryBytes {
			reply, err := n.Publish(ctx, req)
			return WrittenOf(reply.GetWritten()), err
		}
		stream, err := n.PublishStream(ctx)
		if err != nil {
			return Written{}, err
		}
		parts := make([]*regionpb.PublishStreamRequest, len(machines))
		for i, m := range machines {
			parts[i] = &regionpb.PublishStreamRequest{Machine: m}
		}
		reply, err := sendAll(stream, parts)
		return WrittenOf(reply.GetWritten()), err
	})
}

// countRows returns how many rows a node writes for machines: one for each, and another for its health.
func countRows(machines []*regionpb.Machine) int {
	rows := len(machines)
	for _, m := range machines {
		if m.GetHealth() != regionpb.HealthStatus_HEALTH_STATUS_UNSPECIFIED {
			rows++
		}
	}
	return rows
}

// Reconcile replaces all machines of the worker.
func (w Writer) Reconcile(ctx context.Context, list List, allowShrink bool) (Written, error) {
	options := &regionpb.ReconcileOptions{AllowShrink: allowShrink, KeepAddresses: !allowShrink}
	return w.write(ctx, list, func(ctx context.Context, n node, machines []*regionpb.Machine) (Written, error) {
		return reconcile(ctx, n, options, machines)
	})
}

// node is the service of a region node.
type node = regionpb.RegionServiceClient

// write calls send with the machines of a list that belong to the node.
func (w Writer) write(
	ctx context.Context, list List, send func(context.Context, node, []*regionpb.Machine) (Written, error),
) (written Written, err error) {
	err = w.Client.Session(ctx, func(ctx context.Context, conn *client.Conn) error {
		machines, err := w.ownMachines(ctx, conn.Region(), list)
		if err != nil {
			return err
		}
		writing, cancel := context.WithTimeout(ctx, w.Client.Timeout()*time.Duration(1+countRows(machines)/unaryRows))
		defer cancel()
		written, err = send(writing, conn.Region(), machines)
		if err != nil && errors.Is(ctx.Err(), context.Canceled) {
			return exit.With(exit.Failed, errors.New("interrupted: some machines may have been written: it is safe to run this command again"))
		}
		if exit.Code(err) != exit.Unanswered || writing.Err() == nil && countRows(machines) <= unaryRows {
			return err
		}
		return exit.With(exit.Partial, fmt.Errorf("%w\nsome of the %d machines may have been written: it is safe to run this command again",
			client.PlainError(err), len(machines)))
	})
	return written, err
}

// ownMachines returns the machines of the node's worker. A list that a person wrote names no
// workers, so it returns all of them.
func (w Writer) ownMachines(ctx context.Context, n node, list List) ([]*regionpb.Machine, error) {
	if !list.printed {
		return list.Machines, nil
	}
	ctx, cancel := context.WithTimeout(ctx, w.Client.Timeout())
	defer cancel()
	s, err := n.Status(ctx, &regionpb.StatusRequest{})
	if err != nil {
		return nil, err
	}
	foreign := func(m *regionpb.Machine) bool { return m.GetWorker() != s.GetNode() }
	own := slices.DeleteFunc(slices.Clone(list.Machines), foreign)
	if len(own) < len(list.Machines) {
		w.Note("skipping %d machines of other workers: this worker is %s", len(list.Machines)-len(own), s.GetNode())
	}
	return own, nil
}

func reconcile(
	ctx context.Context, n node, options *regionpb.ReconcileOptions, machines []*regionpb.Machine,
) (Written, error) {
	stream, err := n.Reconcile(ctx)
	if err != nil {
		return Written{}, err
	}
	parts := []*regionpb.ReconcileRequest{{Part: &regionpb.ReconcileRequest_Options{Options: options}}}
	for _, m := range machines {
		parts = append(parts, &regionpb.ReconcileRequest{Part: &regionpb.ReconcileRequest_Machine{Machine: m}})
	}
	reply, err := sendAll(stream, parts)
	w := WrittenOf(reply.GetWritten())
	w.Ended, w.Destroyed = reply.GetEnded(), append(reply.GetDestroyed(), w.Destroyed...)
	return w, err
}

// sendAll sends the parts of a request, and returns the reply.
func sendAll[Part, Reply any](stream grpc.ClientStreamingClient[Part, Reply], parts []*Part) (*Reply, error) {
	for _, part := range parts {
		if err := stream.Send(part); errors.Is(err, io.EOF) {
			break // CloseAndRecv returns the reason
		} else if err != nil {
			return nil, err
		}
	}
	return stream.CloseAndRecv()
}

// Confirmed is the answer of machine confirm.
type Confirmed struct {
	Machines []Machine `json:"machines"`
	Count    uint64    `json:"confirmed"`
}

// Confirm tells the client's region node that the machines which it lists for its worker are running.
func Confirm(ctx context.Context, c *client.Client) (worker string, out Confirmed, err error) {
	err = c.AskNode(ctx, client.Region, func(ctx context.Context, conn *client.Conn) error {
		s, err := conn.Region().Status(ctx, &regionpb.StatusRequest{})
		if err != nil {
			return err
		}
		worker = s.GetNode()
		out.Machines, err = Fetch(ctx, conn.Region(), &regionpb.ListMachinesRequest{Worker: worker})
		if err != nil {
			return err
		}
		written, err := reconcile(ctx, conn.Region(), &regionpb.ReconcileOptions{Confirm: true}, nil)
		out.Count = written.Unchanged
		if err == nil && uint64(len(out.Machines)) < out.Count {
			// A node with an empty disk answers reads at once, but confirms only after it has recovered its rows.
			out.Machines, err = Fetch(ctx, conn.Region(), &regionpb.ListMachinesRequest{Worker: worker})
		}
		return err
	})
	return worker, out, err
}
