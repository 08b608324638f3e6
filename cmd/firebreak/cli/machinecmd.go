package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/printable"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Longer or larger lists of machines are sent as a stream.
const (
	unaryMachines = 1000
	unaryBytes    = 1 << 20
)

// writeAnswer is the answer of commands that write machines.
type writeAnswer struct {
	Changed   uint64      `json:"changed"`
	Unchanged uint64      `json:"unchanged"`
	Points    []string    `json:"points"`   // positions of the changesets, for wait; format node/boot/bits@version
	Standing  []string    `json:"standing"` // positions of the changesets that earlier wrote what did not change
	Unknown   []string    `json:"unknown,omitempty"`
	Ended     []string    `json:"ended,omitempty"`
	Pending   []string    `json:"pending,omitempty"`
	Destroyed []string    `json:"destroyed,omitempty"` // not shown, because their id was destroyed
	Hidden    []string    `json:"hidden,omitempty"`    // not shown, because another worker took them over
	Taken     []takenOver `json:"taken,omitempty"`     // set by takeover
	Epoch     uint64      `json:"epoch,omitempty"`     // set by move: the new copy takes over above this epoch
	Next      string      `json:"next,omitempty"`      // set by move: the next command to run
}

func (e *env) machineCommand() *cobra.Command {
	c := &cobra.Command{Use: "machine", Short: "Publish, hand over, withdraw and list machines"}
	c.AddCommand(e.publishCommand(), e.takeoverCommand(), e.moveCommand(), e.withdrawCommand(), e.destroyCommand(),
		e.reconcileCommand(), e.confirmCommand(), e.listCommand(), e.getCommand())
	return c
}

// onNode calls ask with the region node that the flags name.
func (e *env) onNode(ctx context.Context, ask func(context.Context, regionpb.RegionServiceClient) error) error {
	ctx, cancel := context.WithTimeout(ctx, e.client.Timeout())
	defer cancel()
	node, err := e.client.Node(client.Region)
	if err != nil {
		return err
	}
	return e.client.Ask(ctx, client.Region, node, func(ctx context.Context, conn *client.Conn) error {
		return ask(ctx, conn.Region())
	})
}

// machineFlags holds the flags of publish and takeover that describe machines.
type machineFlags struct {
	file  string
	one   machine
	ports []string
}

// oneFlags are the flags that describe a single machine.
var oneFlags = []string{"app", "state", "address", "port", "image"}

func (d *machineFlags) register(c *cobra.Command) {
	f := c.Flags()
	f.StringVarP(&d.file, "file", "f", "", "NDJSON file with one machine per line")
	f.StringVar(&d.one.App, "app", "", "app of the machine")
	f.StringVar(&d.one.State, "state", "started", "starting, started or stopping")
	f.StringSliceVar(&d.one.Addresses, "address", nil, "IP address of the machine")
	f.StringSliceVar(&d.ports, "port", nil, "port on which it serves, such as 80, 53/udp or http=80/tcp")
	f.StringVar(&d.one.Image, "image", "", "image that the machine runs")
	cmdflag.Offer(c, "state", "starting", "started", "stopping")
}

// anyGiven reports whether a flag describes a machine.
func (d *machineFlags) anyGiven(c *cobra.Command) bool {
	return d.file != "" || slices.ContainsFunc(oneFlags, c.Flags().Changed)
}

// onlyState reports whether --state is the only flag that describes a machine.
func (d *machineFlags) onlyState(c *cobra.Command) bool {
	other := slices.ContainsFunc(oneFlags, func(name string) bool { return name != "state" && c.Flags().Changed(name) })
	return d.file == "" && !other && c.Flags().Changed("state")
}

// machines returns the machines of the file, or the one that the flags
// describe.
func (d *machineFlags) machines(e *env, c *cobra.Command, args []string) (machineList, error) {
	if (d.file == "") == (len(args) == 0) {
		return machineList{}, exit.With(exit.Usage, errors.New("give a machine's id, or -f FILE"))
	}
	if d.file != "" {
		if i := slices.IndexFunc(oneFlags, c.Flags().Changed); i >= 0 {
			return machineList{}, exit.With(exit.Usage, fmt.Errorf("--%s is for one machine by its ID: with --file the lines say it", oneFlags[i]))
		}
		return e.readMachines(d.file)
	}
	m := d.one
	m.ID = args[0]
	for _, p := range d.ports {
		s, err := parsePort(p)
		if err != nil {
			return machineList{}, exit.With(exit.Usage, err)
		}
		m.Services = append(m.Services, s)
	}
	p, err := m.proto()
	if err != nil {
		return machineList{}, exit.With(exit.Usage, err)
	}
	return machineList{machines: []*regionpb.Machine{p}}, nil
}

func (e *env) publishCommand() *cobra.Command {
	var d machineFlags
	c := e.withNodeFlags(&cobra.Command{
		Use:   "publish -f FILE | publish ID --app APP",
		Short: "Add or update machines of a worker",
		Long: `Add machines of the node's worker, or replace them completely. FILE has one JSON
object per line ("-" is standard input). If a line is invalid, the error names it
and nothing is sent.

Up to 1,000 machines and 1 MiB are one transaction: readers see all of them or none.
A longer list, of at most 100,000 machines, is checked first and then written in
several transactions; --timeout applies to each thousand machines. If writing stops
early, with exit code 4, publish the list again: machines that are already written
stay as they are.

The output of 'machine list -o ndjson' is accepted too. Machines of other workers in
it are ignored.`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			list, err := d.machines(e, c, args)
			if err != nil {
				return err
			}
			return e.writeList(c.Context(), list, func(ctx context.Context, n regionpb.RegionServiceClient, machines []*regionpb.Machine) error {
				w, err := publish(ctx, n, machines)
				if err != nil {
					return err
				}
				return e.printWritten(fromWritten(w))
			})
		},
	})
	d.register(c)
	return c
}

// parsePort parses NAME=PORT/PROTOCOL. The name and the protocol are optional.
func parsePort(s string) (service, error) {
	name, rest, ok := strings.Cut(s, "=")
	if !ok {
		name, rest = "", s
	}
	port, protocol, _ := strings.Cut(rest, "/")
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return service{}, fmt.Errorf("port %q: want 80, 53/udp or http=80/tcp", s)
	}
	return service{name, uint32(n), protocol}, nil
}

// writeList calls write with the machines of a list that belong to the node.
// --timeout applies to each transaction of a long list. If writing stops early,
// the error says how much was written.
func (e *env) writeList(ctx context.Context, l machineList, write func(context.Context, regionpb.RegionServiceClient, []*regionpb.Machine) error) error {
	return e.client.Session(ctx, func(ctx context.Context, conn *client.Conn) error {
		n := conn.Region()
		machines := l.machines
		if l.printed {
			asking, cancel := context.WithTimeout(ctx, e.client.Timeout())
			defer cancel()
			s, err := n.Status(asking, &regionpb.StatusRequest{})
			if err != nil {
				return err
			}
			if machines = l.ofWorker(s.GetNode()); len(machines) < len(l.machines) {
				e.note("%d machines of other workers are left out: this is %s", len(l.machines)-len(machines), s.GetNode())
			}
		}
		writing, cancel := context.WithTimeout(ctx, e.client.Timeout()*time.Duration(1+len(machines)/unaryMachines))
		defer cancel()
		err := write(writing, n, machines)
		if exit.Code(err) != exit.Unanswered || writing.Err() == nil && len(machines) <= unaryMachines {
			return err
		}
		return exit.With(exit.Partial, fmt.Errorf("%w\n%s: run this again, which leaves what is written as it is", client.PlainError(err), e.countPublished(ctx, n, machines)))
	})
}

// countPublished describes how many machines of a list the node has after a
// write that stopped early.
func (e *env) countPublished(ctx context.Context, n regionpb.RegionServiceClient, machines []*regionpb.Machine) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), e.client.Timeout())
	defer cancel()
	s, err := n.Status(ctx, &regionpb.StatusRequest{})
	if err == nil {
		var has []machine
		has, err = list(ctx, n, &regionpb.ListMachinesRequest{Worker: s.GetNode()})
		ids := map[string]bool{}
		for _, m := range has {
			ids[m.ID] = true
		}
		missing := slices.DeleteFunc(slices.Clone(machines), func(m *regionpb.Machine) bool { return ids[m.GetId()] })
		if err == nil {
			return fmt.Sprintf("the node has %d of the %d machines by now", len(machines)-len(missing), len(machines))
		}
	}
	return fmt.Sprintf("some of the %d machines may be written", len(machines))
}

func publish(ctx context.Context, n regionpb.RegionServiceClient, machines []*regionpb.Machine) (*regionpb.Written, error) {
	req := &regionpb.PublishRequest{Machines: machines}
	if len(machines) <= unaryMachines && proto.Size(req) <= unaryBytes {
		r, err := n.Publish(ctx, req)
		return r.GetWritten(), err
	}
	s, err := n.PublishStream(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range machines {
		if err := s.Send(&regionpb.PublishStreamRequest{Machine: m}); errors.Is(err, io.EOF) {
			break // CloseAndRecv returns the reason
		} else if err != nil {
			return nil, err
		}
	}
	r, err := s.CloseAndRecv()
	return r.GetWritten(), err
}

func (e *env) withdrawCommand() *cobra.Command {
	var why string
	c := e.withNodeFlags(&cobra.Command{
		Use: "withdraw ID...", Short: "Remove machines from a worker",
		Args: cobra.MinimumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, ids []string) error {
			v, err := parseEnum("why", why, "END_WHY_", regionpb.EndWhy_value)
			if err != nil || !slices.Contains([]string{"withdrawn", "destroyed", "failed"}, why) {
				return exit.With(exit.Usage, fmt.Errorf("why %q: want withdrawn, destroyed or failed", why))
			}
			for _, id := range ids {
				if err := fleet.MachineID(id).Check(); err != nil {
					return exit.With(exit.Usage, err)
				}
			}
			return e.onNode(c.Context(), func(ctx context.Context, n regionpb.RegionServiceClient) error {
				r, err := n.Withdraw(ctx, &regionpb.WithdrawRequest{Ids: ids, Why: regionpb.EndWhy(v)})
				if err != nil {
					return err
				}
				w := fromWritten(r.GetWritten())
				w.Unknown = r.GetUnknown()
				if err := e.printWritten(w); err != nil {
					return err
				}
				if len(w.Unknown) == len(ids) {
					return exit.With(exit.NotFound, errors.New("this worker runs none of them"))
				}
				return nil
			})
		},
	})
	c.Flags().StringVar(&why, "why", "withdrawn", "withdrawn, destroyed (the id does not start again for 24 hours, and longer while a worker claims it) or failed (never started)")
	cmdflag.Offer(c, "why", "withdrawn", "destroyed", "failed")
	return c
}

func (e *env) reconcileCommand() *cobra.Command {
	var file string
	var shrink bool
	c := e.withNodeFlags(&cobra.Command{
		Use: "reconcile -f FILE", Short: "Replace the list of a worker's machines",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if file == "" {
				return exit.With(exit.Usage, errors.New("give the full list with -f FILE"))
			}
			list, err := e.readMachines(file)
			if err != nil {
				return err
			}
			return e.writeList(c.Context(), list, func(ctx context.Context, n regionpb.RegionServiceClient, machines []*regionpb.Machine) error {
				r, err := reconcile(ctx, n, machines, shrink)
				if err != nil {
					return err
				}
				w := fromWritten(r.GetWritten())
				w.Ended, w.Pending, w.Destroyed = r.GetEnded(), r.GetPending(), append(r.GetDestroyed(), w.Destroyed...)
				return e.printWritten(w)
			})
		},
	})
	c.Flags().StringVarP(&file, "file", "f", "", "NDJSON file with one machine per line: all machines of this worker")
	c.Flags().BoolVar(&shrink, "allow-shrink", false, "allow an empty list, one that ends more than half, or one that takes addresses of running machines")
	return c
}

func reconcile(ctx context.Context, n regionpb.RegionServiceClient, machines []*regionpb.Machine, shrink bool) (*regionpb.ReconcileResponse, error) {
	s, err := n.Reconcile(ctx)
	if err != nil {
		return nil, err
	}
	parts := []*regionpb.ReconcileRequest{{Part: &regionpb.ReconcileRequest_Options{Options: &regionpb.ReconcileOptions{AllowShrink: shrink, KeepAddresses: !shrink}}}}
	for _, m := range machines {
		parts = append(parts, &regionpb.ReconcileRequest{Part: &regionpb.ReconcileRequest_Machine{Machine: m}})
	}
	for _, p := range parts {
		if err := s.Send(p); errors.Is(err, io.EOF) {
			break // CloseAndRecv returns the reason
		} else if err != nil {
			return nil, err
		}
	}
	return s.CloseAndRecv()
}

func fromWritten(w *regionpb.Written) writeAnswer {
	return writeAnswer{Changed: w.GetChanged(), Unchanged: w.GetUnchanged(), Points: pointTexts(w.GetPoints()), Standing: pointTexts(w.GetStanding()), Destroyed: w.GetDestroyed(), Hidden: w.GetHidden()}
}

func pointTexts(points []*clusterpb.Point) []string {
	out := []string{}
	for _, p := range points {
		out = append(out, record.Position{
			Incarnation: record.Incarnation{Node: record.Node(p.GetNode()), Boot: p.GetBoot(), Bits: p.GetBits()},
			Sequence:    record.Sequence(p.GetVersion()),
		}.String())
	}
	return out
}

func (e *env) printWritten(w writeAnswer) error {
	if e.format != formatTable {
		return e.json(w)
	}
	fmt.Fprintf(e.out, "%d changed, %d unchanged\n", w.Changed, w.Unchanged)
	for _, list := range []struct {
		what string
		ids  []string
	}{{"written as", w.Points}, {"ended", w.Ended}, {"will end once the node is caught up", w.Pending}, {"not run by this worker", w.Unknown},
		{"not shown, as the id was destroyed: stop the machine, withdraw it, and start it with another id", w.Destroyed},
		{"not shown, as another worker took the machine over: stop it, or have this copy count with 'firebreak machine takeover ID'", w.Hidden}} {
		if len(list.ids) > 0 {
			fmt.Fprintf(e.out, "%s: %s\n", list.what, printable.Text(strings.Join(list.ids, " ")))
		}
	}
	return nil
}
