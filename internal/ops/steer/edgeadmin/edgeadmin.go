// Package edgeadmin drains edges. A global node stores the order, and the edge confirms it with a warning.
package edgeadmin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/decision"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const askEvery = 250 * time.Millisecond

// Result is an order that the edge has confirmed.
type Result struct {
	Edge    string   `json:"edge"`
	Drained bool     `json:"drained"`
	Left    []string `json:"left"` // the edges that run and are not drained
}

// SetDrained stores the order, and waits for the client's time-out until the edge's proxy has loaded it.
func SetDrained(ctx context.Context, c *client.Client, edge string, drained bool) (Result, error) {
	d := decision.Drain(edge, drained)
	err := c.AskGlobal(ctx, func(ctx context.Context, conn *client.Conn) error {
		_, err := conn.Operator().DecideRoute(ctx, &globalv1.DecideRouteRequest{Route: d.Pattern.String(), App: d.App})
		return err
	})
	if err != nil {
		return Result{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	for backoff.Wait(ctx, askEvery) == nil {
		var fleet *routerv1.FleetResponse
		_ = c.AskRouter(ctx, func(ctx context.Context, conn *client.Conn) (err error) { // without an answer, no edge confirms
			fleet, err = conn.Router().Fleet(ctx, &routerv1.FleetRequest{Edges: true})
			return err
		})
		if edges := runningEdges(fleet); slices.Contains(edges[drained], edge) {
			return Result{Edge: edge, Drained: drained, Left: edges[false]}, nil
		}
	}
	return Result{}, exit.With(exit.Partial, fmt.Errorf("the order is stored, but edge %s has not confirmed it: "+
		"check with 'firebreak status' that it runs without an alarm, and that its configuration has proxy.health", edge))
}

// runningEdges returns the names of the edges that are ready, by whether they are drained.
func runningEdges(fleet *routerv1.FleetResponse) map[bool][]string {
	edges := map[bool][]string{false: {}}
	for _, p := range fleet.GetProcesses() {
		if p.GetRole() == alarm.RoleEdge && p.GetState() == alarm.Alive && !p.GetEdgeReport().GetNotReady() {
			drained := slices.ContainsFunc(fleet.GetWarnings(), func(w *routerv1.Trouble) bool {
				return w.GetCause() == string(alarm.EdgeDrained) && w.GetArgs()["edge"] == p.GetName()
			})
			edges[drained] = append(edges[drained], p.GetName())
		}
	}
	return edges
}
