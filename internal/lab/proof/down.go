package proof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// Down shows what still works in one region, and at an edge, while other parts are down.
func Down(ctx context.Context, cfg Config) (Table, error) {
	table := Table{{
		"killed", "a node writes", "its peer gets the write", "a router answers", "an edge keeps all machines", "the edge gets new ones",
	}}
	err := withMachines(ctx, cfg, twoRegions, func(s *stage) error {
		p := s.Plan()
		edge, stop, err := s.edge(ctx, "", downApp)
		if err != nil {
			return err
		}
		defer stop()
		for _, n := range p.Of(devfleet.Region) {
			err = errors.Join(err, s.publish(ctx, n, 0, downApp))
		}
		own := p.In(near)[2]
		for i, c := range []struct {
			name  string
			nodes []devfleet.Node
			want  string
		}{
			{"one gateway of this region", p.In(near)[:1], "yes yes yes yes yes"},
			{"all of another region", p.In(far), "yes yes partly yes yes"},
			{"all global nodes", p.Of(devfleet.Global), "yes yes yes yes yes"},
			{"all routers", p.Of(devfleet.Router), "yes yes no yes no"},
			{"everything else", slices.DeleteFunc(slices.Clone(p.Nodes), func(n devfleet.Node) bool { return n == own }), "yes no no yes no"},
		} {
			cfg.Say(c.name)
			known := len(p.Of(devfleet.Region)) + i
			if err = errors.Join(err, s.heal(ctx), s.awaitMachines(ctx, edge, patience), s.Kill(ctx, c.nodes...)); err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
			want := strings.Fields(c.want)
			got, reasons := s.probe(ctx, own, edge, known, want)
			table = append(table, append([]string{c.name}, got...))
			if !slices.Equal(got, want) {
				return errors.Join(fmt.Errorf("%s: got %v, want %v", c.name, got, want), reasons)
			}
		}
		return nil
	})
	return table, err
}

// downApp runs on every worker.
const downApp = "web"

// briefly bounds the wait for something that is not expected to happen.
const briefly = time.Second

// probe tries what the head of Down's table names. Want decides only how long each try may
// take. The edge has known machines before. The error has the reasons of the tries that failed.
func (s *stage) probe(ctx context.Context, own devfleet.Node, edge *catalog.Client, known int, want []string) (got []string, reasons error) {
	limit := func(column int) time.Duration {
		if want[column] == "no" {
			return briefly
		}
		return patience
	}
	word := func(err error) string {
		if err != nil {
			reasons = errors.Join(reasons, err)
			return "no"
		}
		return "yes"
	}
	shows := func(n devfleet.Node) func(context.Context) error {
		return func(ctx context.Context) error {
			v, err := s.audit.AtNode(ctx, n)
			if err == nil && !v.Current() {
				err = fmt.Errorf("%v lacks a write: %+v", n, v)
			}
			return err
		}
	}
	writes := word(errors.Join(s.audit.Write(ctx, own), shows(own)(ctx), s.publish(ctx, own, known, downApp)))
	peer := word(await(ctx, limit(1), shows(s.Plan().In(near)[1])))
	router := "no"
	err := await(ctx, limit(2), func(ctx context.Context) error {
		a, err := s.audit.AtRouter(ctx, s.Plan().Of(devfleet.Router)[0], s.Plan().Spec.Regions)
		if part := a.Regions[near]; err == nil && part.Current() && a.Complete {
			router = "yes"
		} else if err == nil && part.Current() {
			router = "partly"
		}
		if router != want[2] {
			return cmp.Or(err, fmt.Errorf("the router answers %+v", a))
		}
		return nil
	})
	reasons = errors.Join(reasons, err)
	gets := word(s.awaitMachines(ctx, edge, limit(4)))
	view, _ := edge.Lookup(downApp)
	keeps := "no"
	if len(view.Endpoints) >= known {
		keeps = "yes"
	}
	return []string{writes, peer, router, keeps, gets}, reasons
}

// awaitMachines waits until an edge has exactly the machines of the truth.
func (s *stage) awaitMachines(ctx context.Context, edge *catalog.Client, limit time.Duration) error {
	return await(ctx, limit, func(context.Context) error {
		view, _ := edge.Lookup(downApp)
		var machines []devfleet.Machine
		for _, e := range view.Endpoints {
			machines = append(machines, devfleet.MachineOf(e))
		}
		if diff := s.Truth().Snapshot().Diff(machines); diff != "" {
			return fmt.Errorf("at the edge: %s", diff)
		}
		return nil
	})
}
