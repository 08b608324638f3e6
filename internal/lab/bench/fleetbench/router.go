package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	manyRegions = 20
	question    = "SELECT count(*) AS n FROM fleet_current" // a region answers with one row
	hangFor     = 300                                       // milliseconds that the router waits for a region that hangs
)

type routerClient = routerv1.RouterServiceClient

func router(ctx context.Context, r *bench.Run) error {
	spec := numberedRegions(manyRegions, 1)
	f, err := start(ctx, r, real.Config{Spec: spec})
	if err != nil {
		return err
	}
	nodes := f.Plan().Of(devfleet.Region)
	client := f.Router(f.Plan().Of(devfleet.Router)[0])
	first := &routerv1.QueryRequest{Sql: question, Where: &routerv1.QueryRequest_Region{Region: "r00"}}
	all := &routerv1.QueryRequest{Sql: question, TimeoutMs: hangFor}

	more := new(bench.AtMost(2.2))
	err = r.Compare(ctx, bench.Pair{
		Name: "one region vs. a direct query", Processes: f.PIDs(), CPU: more, Added: new(bench.AtMost(80)),
		Subject:  oneByOne(func(ctx context.Context) error { return ask(ctx, client, first, 1) }),
		Baseline: oneByOne(func(ctx context.Context) error { return askDirectly(ctx, f, nodes[:1]) }),
	})
	if err != nil {
		return err
	}
	err = r.Compare(ctx, bench.Pair{
		Name: "20 regions vs. direct queries", Processes: f.PIDs(), CPU: more, Added: new(bench.AtMost(1000)),
		Subject:  oneByOne(func(ctx context.Context) error { return ask(ctx, client, all, manyRegions) }),
		Baseline: oneByOne(func(ctx context.Context) error { return askDirectly(ctx, f, nodes) }),
	})
	if err != nil {
		return err
	}
	return hanging(ctx, r, f, client, all)
}

// hanging stops the process of one region, and asks for the answers of the others.
func hanging(ctx context.Context, r *bench.Run, f processes, client routerClient, all *routerv1.QueryRequest) error {
	hung := f.Plan().Of(devfleet.Region)[0]
	others := oneByOne(func(ctx context.Context) error { return ask(ctx, client, all, manyRegions-1) })
	disturbed, running := others, others
	disturbed.Prepare = func(int) error {
		if err := f.Pause(hung, true); err != nil {
			return err
		}
		_, _, err := answers(ctx, client, all, manyRegions) // the router finds out
		return err
	}
	running.Prepare = func(int) error {
		allAnswer := func() error { return ask(ctx, client, all, manyRegions) }
		return errors.Join(f.Pause(hung, false), await(ctx, "the region that hung", allAnswer))
	}
	err := r.Compare(ctx, bench.Pair{
		Name: "the other 19 while one hangs", Subject: disturbed, Baseline: running, Most: 20,
		Added: new(bench.AtMost(2000)),
	})
	if err != nil {
		return err
	}
	if err := f.Pause(hung, true); err != nil {
		return err
	}
	wrong := 0
	for range 20 {
		rows, complete, err := answers(ctx, client, all, manyRegions)
		if err != nil {
			return err
		}
		if complete && rows < manyRegions {
			wrong++
		}
	}
	r.Count("answers of 19 regions that claim to be complete", float64(wrong), "", bench.AtMost(0))
	return f.Pause(hung, false)
}

// oneByOne does operations one after the other.
func oneByOne(do func(context.Context) error) bench.Side {
	return bench.Side{Do: func(ctx context.Context, ops int) error {
		for range ops {
			if err := do(ctx); err != nil {
				return err
			}
		}
		return nil
	}}
}

// answers asks the router, until so many regions have answered or the answer ends. It returns the
// number of rows, and whether the answer was called complete.
func answers(ctx context.Context, client routerClient, q *routerv1.QueryRequest, want int) (int, bool, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	stream, err := client.Query(ctx, q)
	if err != nil {
		return 0, false, err
	}
	rows, complete := 0, false
	for {
		part, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return rows, complete, nil
		}
		if err != nil {
			return rows, false, err
		}
		rows += len(part.GetRows())
		complete = complete || part.GetEnd().GetComplete()
		if rows == want && want < manyRegions {
			return rows, complete, nil
		}
	}
}

// ask is an error unless so many regions answer.
func ask(ctx context.Context, client routerClient, q *routerv1.QueryRequest, want int) error {
	rows, _, err := answers(ctx, client, q, want)
	if err == nil && rows != want {
		err = fmt.Errorf("%d of %d regions answered", rows, want)
	}
	return err
}

// askDirectly asks region nodes at once, without a router.
func askDirectly(ctx context.Context, f processes, nodes []devfleet.Node) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, n := range nodes {
		g.Go(func() error {
			stream, err := f.Region(n).Query(ctx, &regionv1.QueryRequest{Sql: question})
			for err == nil {
				_, err = stream.Recv()
			}
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		})
	}
	return g.Wait()
}
