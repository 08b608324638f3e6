package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/printable"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// takenOver is one machine in the answer of machine takeover.
type takenOver struct {
	ID     string   `json:"id"`
	Epoch  uint64   `json:"epoch"`
	Others []string `json:"others"` // region/worker of other copies that are still shown
	Next   string   `json:"next"`
}

func (e *env) takeoverCommand() *cobra.Command {
	var d machineFlags
	var above uint64
	c := e.withNodeFlags(&cobra.Command{
		Use:   "takeover ID | takeover ID --app APP | takeover -f FILE",
		Short: "Make this worker's copy of a machine the active one",
		Long: `Make this worker's copy of a machine the active one as soon as it is started,
whichever worker ran the machine before. The old worker is not asked, so it may be
dead. The old copy serves until the new one is started, and then stops.

Flags and FILE are those of publish, and describe the new copy. Without them, or
with only --state, the existing copy on this worker is used. That resolves a
contested machine, and reverses a takeover or a move that is not finished. For a
machine from another region, --above is necessary: 'machine move' on the old worker
prints the complete command. The same command brings a moved machine back.

The answer says what happens next, and which command to run next.`,
		Args: cobra.MaximumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			machines := []*regionpb.Machine{{Id: strings.Join(args, "")}}
			if d.onlyState(c) && len(args) > 0 {
				state, err := parseEnum("state", d.one.State, "MACHINE_STATE_", regionpb.MachineState_value)
				if err != nil {
					return exit.With(exit.Usage, err)
				}
				machines[0].State = regionpb.MachineState(state)
			} else if len(args) == 0 || d.anyGiven(c) {
				list, err := d.machines(e, c, args)
				if err != nil {
					return err
				}
				machines = list.forTakeover()
			} else if err := fleet.MachineID(args[0]).Check(); err != nil {
				return exit.With(exit.Usage, err)
			}
			return e.onNode(c.Context(), func(ctx context.Context, n regionpb.RegionServiceClient) error {
				r, err := n.Publish(ctx, &regionpb.PublishRequest{Machines: machines, TakeOver: true, Above: above})
				if err != nil {
					return err
				}
				return e.printTaken(r)
			})
		},
	})
	d.register(c)
	c.Flags().Uint64Var(&above, "above", 0, "epoch of the machine's copy in another region")
	return c
}

func (e *env) printTaken(r *regionpb.PublishResponse) error {
	w := fromWritten(r.GetWritten())
	for _, t := range r.GetTaken() {
		w.Taken = append(w.Taken, takenOver{t.GetId(), t.GetEpoch(), append([]string{}, t.GetOthers()...), t.GetNext()})
	}
	if e.format != formatTable {
		return e.json(w)
	}
	for _, t := range w.Taken {
		line := t.Next
		if len(w.Taken) > 1 {
			line = t.ID + ": " + line
		}
		fmt.Fprintln(e.out, printable.Text(line))
	}
	return nil
}

func (e *env) moveCommand() *cobra.Command {
	var to string
	c := e.withNodeFlags(&cobra.Command{
		Use:   "move ID --to REGION/WORKER",
		Short: "Hand a machine over to a worker in another region",
		Long: `Hand a machine of this node over to a worker in another region. The machine
continues to serve here until the new copy is started there. Within a region,
'machine takeover' on the new worker is enough.

The answer contains the next command. Until the new copy is started, 'machine
takeover ID' on this node reverses the move. Afterwards, move the machine back from
there.`,
		Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			place, err := claim.ParseLocation(to)
			if err == nil {
				err = fleet.MachineID(args[0]).Check()
			}
			if err == nil {
				err = e.checkRegion(place)
			}
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			return e.onNode(c.Context(), func(ctx context.Context, n regionpb.RegionServiceClient) error {
				r, err := n.Move(ctx, &regionpb.MoveRequest{Id: args[0], To: to})
				if err != nil {
					return notFound(err)
				}
				w := fromWritten(r.GetWritten())
				w.Epoch, w.Next = r.GetEpoch(), r.GetNext()
				if e.format != formatTable {
					return e.json(w)
				}
				_, err = fmt.Fprintln(e.out, printable.Text(w.Next))
				return err
			})
		},
	})
	c.Flags().StringVar(&to, "to", "", "the new worker, as region/worker")
	_ = c.MarkFlagRequired("to")
	return c
}

// checkRegion refuses a worker that the dev federation does not have. In other
// fleets, a node knows only its own region, so there is no check; a move to an
// unknown worker has no effect.
func (e *env) checkRegion(p claim.Location) error {
	dev := e.client.Dev()
	if dev == nil {
		return nil
	}
	var regions []string
	for _, n := range dev.Of("region") {
		if n.Region == string(p.Region) && n.Name == string(p.Worker) {
			return nil
		}
		if !slices.Contains(regions, n.Region) {
			regions = append(regions, n.Region)
		}
	}
	if slices.Contains(regions, string(p.Region)) {
		return fmt.Errorf("region %s has no worker %q: 'firebreak status' lists them", p.Region, p.Worker)
	}
	return fmt.Errorf("there is no region %q: there are %s", p.Region, strings.Join(regions, ", "))
}

// destroyed is the answer of machine destroy.
type destroyed struct {
	ID         string   `json:"id"`
	Stops      []string `json:"stops"`      // region/worker of the copies that stop
	Unanswered []string `json:"unanswered"` // regions that did not answer, in which the machine may still run
}

func (e *env) destroyCommand() *cobra.Command {
	var all bool
	c := e.withTargetFlags(&cobra.Command{
		Use:   "destroy ID",
		Short: "Stop a machine on every worker, permanently",
		Long: `Stop a machine permanently on every worker of every region that a router knows, or
of one region (--node or --socket of any node there). A copy on a worker without a
connection stops when the connection is back. The id cannot be used again for 24
hours, or longer while a worker still claims it.

Exit code 1: the machine is contested, and --all is missing. 3: no region knows the
machine. 4: some region did not answer; repeat the command later.`,
		Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			if err := fleet.MachineID(args[0]).Check(); err != nil {
				return exit.With(exit.Usage, err)
			}
			if !e.client.HasNode() {
				return e.destroyEverywhere(c.Context(), args[0], all)
			}
			return e.onNode(c.Context(), func(ctx context.Context, n regionpb.RegionServiceClient) error {
				r, err := n.Destroy(ctx, &regionpb.DestroyRequest{Id: args[0], All: all})
				if err != nil {
					return notFound(err)
				}
				e.note("this ends it in one region: without --node and --socket, in all that a router knows")
				return e.printDestroyed(destroyed{args[0], r.GetStops(), []string{}})
			})
		},
	}, aRouter|aNode)
	c.Flags().BoolVar(&all, "all", false, "stop the machine even if it is contested; its copies may be two machines with one id")
	return c
}

func (e *env) printDestroyed(d destroyed) error {
	d.Stops = append([]string{}, d.Stops...)
	if e.format != formatTable {
		return e.json(d)
	}
	line := fmt.Sprintf("%s is destroyed", d.ID)
	if len(d.Stops) > 0 {
		line += "; its copy stops on " + strings.Join(d.Stops, " and ")
	}
	_, err := fmt.Fprintln(e.out, printable.Text(line))
	return err
}

// destroyRetry is the wait before another search for copies: a move may be
// creating one.
const destroyRetry = 300 * time.Millisecond

// destroyEverywhere ends a machine in each region until no region shows it.
func (e *env) destroyEverywhere(ctx context.Context, id string, all bool) error {
	ctx, cancel := context.WithTimeout(ctx, e.client.Timeout())
	defer cancel()
	regions, err := e.client.Gateways(ctx)
	if err != nil {
		return err
	}
	out, known := destroyed{ID: id}, false
	for first := true; ; first = false {
		found, lacks := e.claimsIn(ctx, regions, id)
		out.Unanswered = unanswered(regions, lacks)
		machines := slices.Concat(found...)
		if first && !all && contested(machines) {
			return exit.With(exit.Failed, fmt.Errorf("machine %q runs in several places, which may be two machines of one id: 'firebreak machine get %s' shows them; --all ends them all", id, id))
		}
		known = known || len(machines) > 0
		var shown []client.Gateways
		for i, r := range regions {
			if slices.ContainsFunc(found[i], func(m machine) bool { return first || m.Current }) {
				shown = append(shown, r)
			}
		}
		if len(shown) == 0 {
			break
		}
		stops, err := e.destroyIn(ctx, shown, id)
		for _, s := range stops {
			if !slices.Contains(out.Stops, s) {
				out.Stops = append(out.Stops, s)
			}
		}
		if err != nil {
			return err
		}
		select {
		case <-time.After(destroyRetry):
		case <-ctx.Done():
			return exit.With(exit.Partial, fmt.Errorf("machine %q is still shown: repeat this", id))
		}
	}
	if !known && len(out.Unanswered) == 0 {
		return answerError(false, true)
	}
	if known {
		if err := e.printDestroyed(out); err != nil {
			return err
		}
	}
	if len(out.Unanswered) > 0 {
		return exit.With(exit.Partial, fmt.Errorf("region %s did not answer, and may run it on: repeat this once it does", strings.Join(out.Unanswered, ", ")))
	}
	return nil
}

func unanswered(regions []client.Gateways, lacks []error) []string {
	out := []string{}
	for i, err := range lacks {
		if err != nil {
			out = append(out, regions[i].Region)
		}
	}
	return out
}

// destroyIn ends a machine in the given regions.
func (e *env) destroyIn(ctx context.Context, regions []client.Gateways, id string) (stops []string, err error) {
	found := make([][]string, len(regions))
	var g errgroup.Group
	for i, r := range regions {
		g.Go(func() error {
			return e.client.AskFirst(ctx, client.Region, r.Endpoints, func(ctx context.Context, conn *client.Conn) error {
				// All: true, because the caller has already checked for contested copies
				// across all regions.
				r, err := conn.Region().Destroy(ctx, &regionpb.DestroyRequest{Id: id, All: true})
				found[i] = r.GetStops()
				return err
			})
		})
	}
	err = g.Wait()
	return slices.Concat(found...), err
}
