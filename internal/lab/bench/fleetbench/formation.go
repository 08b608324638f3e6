package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// formationLimit bounds the time that a region gets to become whole.
const formationLimit = 15 * time.Minute

type formationSize struct {
	nodes        int
	rest, paused time.Duration
}

func largestRegion(ctx context.Context, r *bench.Run) error {
	return formation(ctx, r, formationSize{nodes: max(2, r.Scaled(128)), rest: 30 * time.Second, paused: 30 * time.Second})
}

// formationGoal returns the seconds in which a region of this size should form.
func formationGoal(nodes int) float64 {
	switch {
	case nodes <= 64:
		return 8
	case nodes <= 128:
		return 60
	}
	return 300
}

// formation starts all nodes of a region at once, kills half of them, and pauses all. After each
// step it measures the time until the region has formed.
func formation(ctx context.Context, r *bench.Run, size formationSize) error {
	f, err := open(ctx, r, real.Config{Spec: oneRegion(size.nodes), Bare: true})
	if err != nil {
		return err
	}
	global, nodes := f.Plan().Of(devfleet.Global), f.Plan().In("iad")
	r.Cleanup(func() error { return f.Kill(context.WithoutCancel(ctx), nodes...) }) // quicker than their farewells
	if err := errors.Join(f.Start(ctx, global...), f.AddRegions(ctx, global[0]), f.Start(ctx, f.Plan().Of(devfleet.Router)...)); err != nil {
		return err
	}
	first, err := f.timeUntilWhole(ctx, r, func() error { return f.Start(ctx, nodes...) })
	if err != nil {
		return err
	}
	r.Count(fmt.Sprintf("%d nodes start at once: until the region has formed", len(nodes)), first, "s", bench.AtMost(formationGoal(len(nodes))))
	if err := f.noteRest(ctx, r, size.rest, nodes); err != nil {
		return err
	}

	var half []devfleet.Node // with one of the two gateways
	for i := 0; i < len(nodes); i += 2 {
		half = append(half, nodes[i])
	}
	again, err := f.timeUntilWhole(ctx, r, func() error { return errors.Join(f.Kill(ctx, half...), f.Start(ctx, half...)) })
	if err != nil {
		return fmt.Errorf("after half were killed: %w", err)
	}
	r.Count("half are killed and restarted", again, "s", bench.AtMost(first))

	if err := errors.Join(f.pauseAll(nodes, true), pause(ctx, size.paused)); err != nil {
		return err
	}
	if again, err = f.timeUntilWhole(ctx, r, func() error { return f.pauseAll(nodes, false) }); err != nil {
		return fmt.Errorf("after the pause: %w", err)
	}
	r.Count(fmt.Sprintf("all were paused for %v", size.paused), again, "s", bench.AtMost(first))
	return nil
}

func (f processes) pauseAll(nodes []devfleet.Node, on bool) (err error) {
	for _, n := range nodes {
		err = errors.Join(err, f.Pause(n, on))
	}
	return err
}

// timeUntilWhole returns the seconds from the start of an event until every region node has been ready and
// connected with all its peers, and then the router reports no critical alarm.
func (f processes) timeUntilWhole(ctx context.Context, r *bench.Run, event func() error) (float64, error) {
	began := time.Now()
	if err := event(); err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, formationLimit)
	defer cancel()
	const every = 250 * time.Millisecond
	for _, n := range f.Plan().Of(devfleet.Region) {
		if err := awaitFor(ctx, formationLimit, every, n.String(), func() error { return f.Ready(ctx, n) }); err != nil {
			return 0, err
		}
	}
	r.Say("all nodes are caught up and connected after %.1f s", time.Since(began).Seconds())
	var warnings []string
	err := awaitFor(ctx, formationLimit, every, "a fleet without critical alarms", func() (err error) {
		warnings, err = f.warnings(ctx)
		return err
	})
	r.Say("remaining alarms: %v", warnings)
	return time.Since(began).Seconds(), err
}

// warnings returns the causes of the alarms that the router reports, or an error if one is critical.
func (f processes) warnings(ctx context.Context) (causes []string, err error) {
	answer, err := f.Router(f.Plan().Of(devfleet.Router)[0]).Fleet(ctx, &routerv1.FleetRequest{})
	for _, t := range answer.GetTroubles() {
		if t.GetSeverity() == "critical" {
			return nil, fmt.Errorf("alarm %s", t.GetCause())
		}
		causes = append(causes, t.GetCause())
	}
	return causes, err
}

// noteRest notes what the nodes have used so far, and what one uses on average while nothing happens.
func (f processes) noteRest(ctx context.Context, r *bench.Run, d time.Duration, nodes []devfleet.Node) error {
	var pids []int
	for _, n := range nodes {
		pids = append(pids, f.PID(n))
	}
	before, err := usagesOf(pids...)
	if err = errors.Join(err, pause(ctx, d)); err != nil {
		return err
	}
	after, err := usagesOf(pids...)
	if err != nil {
		return err
	}
	var start, rest, memory float64
	for i, u := range after {
		start, rest, memory = start+before[i].cpu.Seconds(), rest+(u.cpu-before[i].cpu).Seconds(), memory+u.memoryMB
	}
	n := float64(len(nodes))
	r.Note("the start took %.0f s of CPU; in the next %v a node has %.0f MB and takes %.2f %% of a core", start, d, memory/n, 100*rest/n/d.Seconds())
	return nil
}
