package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/edgewait"
)

// machineWait holds the flags with which wait is about machines, and not about writes.
type machineWait struct {
	served, gone, ready, verdict bool
	ignored                      []string
}

func (w *machineWait) addFlags(c *cobra.Command) {
	c.Flags().BoolVar(&w.served, "served", false, "wait until the region's edges send traffic to the machines")
	c.Flags().BoolVar(&w.gone, "gone", false, "wait until the region's edges send no traffic to the machines")
	c.Flags().BoolVar(&w.ready, "ready", false, "wait until the node lists the machines as healthy; asks no edge")
	c.Flags().BoolVar(&w.verdict, "verdict", false, "wait until the edges' counts show whether the machines are worse than their app's others")
	c.Flags().StringArrayVar(&w.ignored, "ignore-edge", nil, "do not wait for the edge with this `NAME`; repeatable")
}

// goal returns zero if the wait is for writes, or for a verdict.
func (w *machineWait) goal(c *cobra.Command) (goal edgewait.Goal, err error) {
	given := 0
	if w.verdict {
		given++
	}
	for g, set := range map[edgewait.Goal]bool{edgewait.Served: w.served, edgewait.Gone: w.gone, edgewait.Ready: w.ready} {
		if set {
			goal = g
			given++
		}
	}
	switch {
	case given > 1 || given == 1 && c.Flags().Changed("scope"):
		return 0, exit.Usagef("give only one of --served, --gone, --ready, --verdict and --scope")
	case len(w.ignored) > 0 && (given == 0 || w.ready):
		return 0, exit.Usagef("--ignore-edge needs --served, --gone or --verdict")
	}
	return goal, nil
}

func (e *env) waitForMachines(ctx context.Context, req edgewait.Request) error {
	if err := checkMachineIDs(req.Names); err != nil {
		return err
	}
	req.Timeout = e.client.Timeout()
	return e.client.Session(ctx, func(ctx context.Context, conn *client.Conn) error {
		r, err := edgewait.Wait(ctx, conn.Region(), req)
		if err != nil {
			return err
		}
		if r.NoRouter {
			e.note("no router has listed the region's edges, so an edge that is down goes unnoticed")
		}
		return cmp.Or(printMachineWait(&e.printer, req.Goal, r), machineWaitError(r))
	})
}

func printMachineWait(p *printer, goal edgewait.Goal, r edgewait.Result) error {
	return p.print(r, func() error {
		if r.Reached {
			if verb := map[edgewait.Goal]string{edgewait.Served: "Served by", edgewait.Gone: "Gone from"}[goal]; verb != "" {
				fmt.Fprintln(p.out, verb, printable.Line(alarm.Abbreviate(r.Edges)))
			}
			return nil
		}
		var rows [][]string
		for _, why := range r.Pending {
			rows = append(rows, []string{subjectOf(why), why.Reason})
		}
		return p.table([]string{"WAITING FOR", "BECAUSE"}, rows)
	})
}

func subjectOf(why edgewait.Reason) string {
	switch {
	case why.Machine != "":
		return "machine " + why.Machine
	case why.Edge != "":
		return "edge " + why.Edge
	case why.Node != "":
		return "node " + why.Node
	}
	return "an edge"
}

func machineWaitError(r edgewait.Result) error {
	if r.Reached {
		return nil
	}
	var edges []string
	for _, why := range r.Pending {
		if why.Edge != "" {
			edges = append(edges, why.Edge)
		}
	}
	text := "no answer from the edges in time: raise --timeout, or use --ready if the region has no edge for the app"
	switch {
	case len(edges) > 0:
		text = fmt.Sprintf("no confirmation in time from %s: fix the cause above, raise --timeout, or leave out an edge that is down with --ignore-edge NAME", printable.Line(alarm.Abbreviate(edges)))
	case r.Pending[0].Machine != "":
		text = "the machines did not become healthy in time: fix them, or raise --timeout"
	}
	return exit.With(exit.Failed, errors.New(text))
}

const waitMachinesJSON = `
edges | with --served or --gone: the edges that have confirmed it
pending | for machines: what the command was still waiting for:
  machine, edge, node, reason |
no_router | true if no router has listed the region's edges, so that only connected edges were asked
`
