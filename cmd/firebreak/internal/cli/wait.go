package cli

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/edgewait"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/actor"
)

// missingWrite is a changeset that a node does not have, with the reason.
type missingWrite struct {
	Node   string `json:"node"`
	Point  string `json:"point"`
	Reason string `json:"reason"`
}

type waitAnswer struct {
	Reached  bool           `json:"reached"`
	Lacks    []missingWrite `json:"lacks"`
	NotAsked []string       `json:"not_asked,omitempty"`
}

func waitCommand(e *env) *cobra.Command {
	var scope string
	var machines machineWait
	c := e.withNodeFlags(&cobra.Command{
		Use:   "wait POINT... | wait --served MACHINE...",
		Short: "Wait until writes have arrived, or edges serve machines",
		Long: `Wait until writes have reached a node, or all live nodes of its region. POINT
identifies a write. Commands such as 'firebreak exec' print it in the form
node/boot/bits@version. For a transaction under /v1, use ACTOR_ID:VERSION from
the response.

Exits with 0 if the writes have arrived. Exits with 1 if they have not arrived
within --timeout, and prints which nodes are missing which writes. Nodes that
are down are named, and do not change the exit code.

With --served, --gone or --ready, the arguments are machines. On their worker,
NAME is short for the id NAME.WORKER.REGION, and no certificate is needed.
--served waits until each edge whose home is this region sends them traffic, and
--gone until none does, as after 'firebreak drain'. At least one edge
must confirm that. The command exits with 1 if an edge is down or hangs, unless
--ignore-edge names it. --gone exits with 3 if the region has no such machine.

--verdict compares the errors of new machines with those of their app's other
machines in the region. It exits with 1 if they are clearly worse. It takes a few
seconds if they have many requests, and up to two minutes otherwise. If it
cannot judge, it says so and exits with 0.`,
		Annotations: jsonhelp.Section(waitJSON, waitMachinesJSON, waitVerdictJSON),
		Example: `  firebreak wait w1/1/00c0ffee00c0ffee@42 --scope region --node iad/iad-1
  firebreak wait --gone m-7 --timeout 1m --node iad/iad-1`,
		Args: cobra.MinimumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			if goal, err := machines.goal(c); err != nil {
				return err
			} else if goal != 0 {
				return e.waitForMachines(c.Context(), edgewait.Request{Goal: goal, Names: args, Ignored: machines.ignored})
			}
			if machines.verdict {
				return e.waitForVerdict(c.Context(), args, machines.ignored)
			}
			req := &regionpb.WaitRequest{TimeoutMs: e.client.Timeout().Milliseconds()}
			switch scope {
			case "node":
				req.Scope = regionpb.WaitScope_WAIT_SCOPE_NODE
			case "region":
				req.Scope = regionpb.WaitScope_WAIT_SCOPE_REGION
			default:
				return exit.Usagef("--scope %q: want node or region", scope)
			}
			for _, a := range args {
				if _, err := actor.ParseWrite(a); err == nil {
					req.Writes = append(req.Writes, a)
					continue
				}
				p, err := parsePoint(a)
				if err != nil {
					return exit.With(exit.Usage, err)
				}
				req.Points = append(req.Points, p)
			}
			patient := e.client.WithTimeout(e.client.Timeout() + waitMargin)
			return patient.AskNode(c.Context(), client.Region, func(ctx context.Context, conn *client.Conn) error {
				r, err := conn.Region().Wait(ctx, req)
				if err != nil {
					return err
				}
				if err := printWait(&e.printer, r); err != nil || r.GetReached() {
					return err
				}
				return exit.With(exit.Failed, errors.New("the writes did not arrive in time: raise --timeout, or see 'firebreak status'"))
			})
		},
	})
	c.Flags().StringVar(&scope, "scope", "node", "where the writes must arrive: node (the queried one) or region (all its live nodes)")
	cmdflag.Offer(c, "scope", "node", "region")
	machines.addFlags(c)
	return c
}

// waitMargin is added to the timeout of the request, so that the node's own
// deadline ends first and its answer says what is missing.
const waitMargin = 3 * time.Second

func printWait(p *printer, r *regionpb.WaitResponse) error {
	a := waitAnswer{Reached: r.GetReached(), Lacks: []missingWrite{}, NotAsked: r.GetNotAsked()}
	if len(a.NotAsked) > 0 {
		p.note("these nodes are down, and may lack the writes: %s", alarm.Abbreviate(a.NotAsked))
	}
	var rows [][]string
	for _, l := range r.GetLacks() {
		one := missingWrite{Node: l.GetNode(), Reason: l.GetReason()}
		if l.GetPoint() != nil { // otherwise the reason names the write
			one.Point = client.PointTexts([]*clusterpb.Point{l.GetPoint()})[0]
		}
		a.Lacks, rows = append(a.Lacks, one), append(rows, []string{one.Node, one.Point, one.Reason})
	}
	return p.print(a, func() error {
		if len(rows) == 0 {
			return nil
		}
		return p.table([]string{"NODE", "MISSING", "BECAUSE"}, rows)
	})
}

// parsePoint parses node/boot/bits@version.
func parsePoint(s string) (*clusterpb.Point, error) {
	writer, version, ok := strings.Cut(s, "@")
	if !ok {
		return nil, fmt.Errorf("point %q: want node/boot/bits@version: copy it from the key 'points' in the JSON output of a write", s)
	}
	w, err := record.ParseIncarnation(writer)
	if err != nil {
		return nil, fmt.Errorf("point: %w", err)
	}
	v, err := strconv.ParseUint(version, 10, 64)
	if err != nil || v == 0 {
		return nil, fmt.Errorf("point %q: the version %q after @ is not a positive integer: copy the point from the JSON output of a write", s, version)
	}
	return &clusterpb.Point{Node: string(w.Node), Boot: w.Boot, Bits: w.Bits, Version: v}, nil
}

const waitJSON = `
reached | true if the wait has succeeded
lacks | the missing writes:
  node, point, reason |
not_asked | with --scope region: the nodes that are down, if any
`
