package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/printable"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func (e *env) listCommand() *cobra.Command {
	req := &regionpb.ListMachinesRequest{}
	c := e.withNodeFlags(&cobra.Command{
		Use: "list", Short: "List the machines that one region node knows",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := checkFilter(req); err != nil {
				return exit.With(exit.Usage, err)
			}
			return e.onNode(c.Context(), func(ctx context.Context, n regionpb.RegionServiceClient) error {
				machines, err := list(ctx, n, req)
				if err != nil {
					return err
				}
				return e.printMachines(machines)
			})
		},
	})
	c.Flags().StringVar(&req.App, "app", "", "only machines of this app")
	c.Flags().StringVar(&req.Worker, "worker", "", "only machines of this worker")
	c.Flags().BoolVar(&req.Ended, "ended", false, "also machines that have ended, until every node knows it")
	return c
}

func checkFilter(req *regionpb.ListMachinesRequest) error {
	var errs []error
	if req.App != "" {
		errs = append(errs, fleet.App(req.App).Check())
	}
	if req.Worker != "" {
		errs = append(errs, fleet.Worker(req.Worker).Check())
	}
	return errors.Join(errs...)
}

func list(ctx context.Context, n regionpb.RegionServiceClient, req *regionpb.ListMachinesRequest) ([]machine, error) {
	s, err := n.ListMachines(ctx, req)
	if err != nil {
		return nil, err
	}
	out := []machine{}
	for {
		m, err := s.Recv()
		if errors.Is(err, io.EOF) {
			return out, nil
		} else if err != nil {
			return nil, err
		}
		for _, one := range m.GetMachines() {
			out = append(out, fromMachine(one))
		}
	}
}

func (e *env) getCommand() *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use: "get ID", Short: "Show where a machine runs, and why it gets no traffic",
		Long: `Show every worker's claim to a machine, the highest one first, why the machine gets
no traffic, and what happens next. The command asks one node (--node, --socket), or
a gateway of every region that a router knows.

Exit code 3: the machine does not exist, and every node that was asked is fit. 4: it
was not found, but some region did not answer, or a node may lack some machines.`,
		Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			if err := fleet.MachineID(args[0]).Check(); err != nil {
				return exit.With(exit.Usage, err)
			}
			if !e.client.HasNode() {
				return e.getEverywhere(c.Context(), args[0])
			}
			return e.onNode(c.Context(), func(ctx context.Context, n regionpb.RegionServiceClient) error {
				return e.get(ctx, n, args[0])
			})
		},
	}, aRouter|aNode)
}

func (e *env) get(ctx context.Context, n regionpb.RegionServiceClient, id string) error {
	machines, s, err := claims(ctx, n, id)
	if err != nil {
		return err
	}
	if err := e.printStory(machines, s.GetRegion()); err != nil {
		return err
	}
	switch {
	case len(machines) > 0:
		return nil
	case s.GetFit():
		return exit.With(exit.NotFound, fmt.Errorf("no machine %q in region %s", id, s.GetRegion()))
	}
	return exit.With(exit.Partial, fmt.Errorf("no machine %q here, but this node may lack some: %s", id, s.GetUnfitBecause()))
}

// claims returns a node's claims of a machine, and the node's status. It
// fetches the status first: if the node was fit before it answered, the answer
// is complete.
func claims(ctx context.Context, n regionpb.RegionServiceClient, id string) ([]machine, *regionpb.StatusResponse, error) {
	s, err := n.Status(ctx, &regionpb.StatusRequest{})
	if err != nil {
		return nil, nil, err
	}
	r, err := n.GetMachine(ctx, &regionpb.GetMachineRequest{Id: id})
	if err != nil {
		return nil, nil, err
	}
	machines := []machine{}
	for _, m := range r.GetClaims() {
		machines = append(machines, fromMachine(m))
	}
	return machines, s, nil
}

// getEverywhere asks one gateway of every region.
func (e *env) getEverywhere(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, e.client.Timeout())
	defer cancel()
	regions, err := e.client.Gateways(ctx)
	if err != nil {
		return err
	}
	found, lacks := e.claimsIn(ctx, regions, id)
	machines := slices.Concat(found...)
	markAcrossRegions(machines)
	if err := e.printStory(append([]machine{}, machines...), ""); err != nil {
		return err
	}
	complete := true
	for i, err := range lacks {
		if err != nil {
			complete = false
			e.note("region %s: %v", regions[i].Region, err)
		}
	}
	if len(machines) > 0 {
		return nil
	}
	return answerError(false, complete)
}

// printStory prints the claims of a machine and a summary. region is the region
// of the node that was asked, or "" if several regions were.
func (e *env) printStory(machines []machine, region string) error {
	told := story(machines, region)
	if e.format == formatJSON {
		return e.json(struct {
			Machines []machine `json:"machines"`
			Story    []string  `json:"story"`
		}{machines, append([]string{}, told...)})
	}
	if err := e.printMachines(machines); err != nil || e.format != formatTable || len(told) == 0 {
		return err
	}
	fmt.Fprintln(e.out)
	for _, line := range told {
		fmt.Fprintln(e.out, printable.Text(line))
	}
	return nil
}

func (e *env) printMachines(machines []machine) error {
	switch e.format {
	case formatJSON:
		return e.json(struct {
			Machines []machine `json:"machines"`
		}{machines})
	case formatNDJSON:
		for _, m := range machines {
			if err := e.json(m); err != nil {
				return err
			}
		}
		return nil
	}
	var rows [][]string
	for _, m := range machines {
		rows = append(rows, []string{trouble.NodePath(m.Region, m.Worker), m.ID, m.App, m.State, m.Health, m.addressText(), m.marksText()})
	}
	return e.table([]string{"WORKER", "ID", "APP", "STATE", "HEALTH", "SERVES", "MARKS"}, rows)
}

// addressText returns addresses and ports.
func (m machine) addressText() string {
	ports := make([]string, len(m.Services))
	for i, s := range m.Services {
		ports[i] = strconv.FormatUint(uint64(s.Port), 10)
	}
	return strings.Join(m.Addresses, ",") + ":" + strings.Join(ports, ",")
}

// marksText returns everything unusual about a machine.
func (m machine) marksText() string {
	if m.Derived == nil {
		return ""
	}
	var out []string
	for _, mark := range []struct {
		on   bool
		word string
	}{{m.Draining, "draining"}, {m.Suspect && !m.Draining, "suspect"}, {m.Contested, "contested"}, {m.Unconfirmed, "unconfirmed"}, {!m.Routable, "not routable"}} {
		if mark.on {
			out = append(out, mark.word)
		}
	}
	return strings.Join(append(out, m.WhyNot...), ", ")
}
