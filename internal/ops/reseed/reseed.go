package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/presence"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// reseed restores a region from a copy of one of its nodes.
type reseed struct {
	e      *env
	region string
	from   string // address of the copies, as the region's nodes reach it
	of     string // node whose copy is used
	at     string
	next   string // generation to start
	undo   string // generation to return to, or lastGeneration; empty to use a copy
	budget uint64 // megabytes that nodes may restore at the same time
	join   string // host:port of a node that missed the last reseed

	current   presence.Generation   // generation that the global tier knows
	nodes     map[string]reseedNode // nodes that answer, by name
	missing   map[string]bool       // members that do not answer
	lacksCopy map[string]bool       // nodes that do not have the copy
}

// lastGeneration is the value of --undo without an argument: the generation
// before the last reseed.
const lastGeneration = "last"

func (e *env) regionReseedCommand() *cobra.Command {
	r := reseed{e: e}
	c := e.withTargetFlags(&cobra.Command{
		Use:   "reseed REGION --from ADDRESS --of NODE",
		Short: "Restore a region from a copy of one of its nodes",
		Long: `Restore a region from a copy of one of its nodes. --from is the address of the
copies as the region's nodes reach it: the value of their 'checkpoint.dir'.

Without --generation nothing changes: a node restores the copy next to its database,
and the command prints what would be lost, and the command that continues.

With --generation, every node restores the copy, some at a time. Then all nodes
start again in that new generation of the region. If the copies are in a directory
on each host, nodes without this copy start empty and fetch the data from the
others. Machines come back from their workers. Other regions keep what they know
about the region until its workers have listed their machines. A node that was away
is refused, and says so: --join lets it start empty and fetch the data from its
peers.

--undo returns to the data from before the last reseed, and --undo=GENERATION to the
data of that generation. Nodes that do not have it start empty and fetch it from
their peers.

Exit code 4: some nodes were not reached.`,
		Example: `  firebreak region reseed fra --from s3://copies/fra --of fra-1 --at 2026-11-25T13:00:00Z`,
		Args:    cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			r.region = args[0]
			if err := r.check(); err != nil {
				return exit.With(exit.Usage, err)
			}
			return r.run(c.Context())
		},
	}, aRouter|aNode)
	f := c.Flags()
	f.StringVar(&r.from, "from", "", "address of the copies: a directory, or s3://BUCKET/PREFIX")
	f.StringVar(&r.of, "of", "", "node whose copy is restored")
	f.StringVar(&r.at, "at", "", "point in time, such as 2006-01-02T15:04:05Z (default: the latest copy)")
	f.StringVar(&r.next, "generation", "", "start the reseed with this generation, which the first run has printed")
	f.StringVar(&r.undo, "undo", "", "return to the data from before the last reseed, or to the data of the given generation")
	f.Lookup("undo").NoOptDefVal = lastGeneration
	f.StringVar(&r.join, "join", "", "address of a node that missed the last reseed, and starts again with the region's data")
	f.Uint64Var(&r.budget, "budget", 10_000, "megabytes that nodes may restore at the same time; at least one node always does")
	return c
}

func (r *reseed) check() error {
	if err := fleet.Region(r.region).Check(); err != nil {
		return err
	}
	if r.join != "" {
		if r.from+r.of+r.at+r.undo+r.next != "" {
			return errors.New("want nothing else with --join")
		}
		return nil
	}
	undo := r.undo != ""
	if undo != (r.from == "" && r.of == "") || undo && r.at != "" {
		return errors.New("want --from and --of, or --undo")
	}
	if !undo && (r.from == "" || r.of == "") {
		return errors.New("want both --from and --of")
	}
	if undo && r.undo != lastGeneration {
		if _, err := config.ParseGeneration(r.undo); err != nil {
			return fmt.Errorf("--undo: %w", err)
		}
	}
	if r.at != "" {
		if _, err := time.Parse(time.RFC3339Nano, r.at); err != nil {
			return fmt.Errorf("--at %q: want a moment such as 2006-01-02T15:04:05Z", r.at)
		}
	}
	if r.next != "" {
		if _, err := config.ParseGeneration(r.next); err != nil {
			return fmt.Errorf("--generation: %w", err)
		}
	}
	return nil
}

func (r *reseed) run(ctx context.Context) error {
	if r.join != "" {
		return r.joinNode(ctx)
	}
	if err := r.findNodes(ctx); err != nil {
		return err
	}
	if r.next == "" {
		return r.plan(ctx)
	}
	next, err := config.ParseGeneration(r.next)
	if err != nil {
		return err
	}
	left := slices.DeleteFunc(r.sorted(), func(n reseedNode) bool { return n.generation.Number >= next.Number })
	var back presence.Generation
	if r.undo == "" {
		err = r.prepare(ctx, left)
	} else if len(left) > 0 {
		back, err = r.undoTarget(left, len(left) < len(r.nodes))
	}
	if err != nil {
		return fmt.Errorf("%w\nnothing has changed: the region goes on as it was", err)
	}
	err = r.e.onGlobal(ctx, func(ctx context.Context, conn *client.Conn) error {
		_, err := conn.Operator().RaiseGeneration(ctx, &globalpb.RaiseGenerationRequest{Region: r.region, Generation: generationProto(next)})
		return err
	})
	if err != nil {
		return err
	}
	return r.begin(ctx, left, next, back)
}

func generationProto(g presence.Generation) *clusterpb.Generation {
	return &clusterpb.Generation{Number: g.Number, Bits: g.Bits}
}

// undoTarget returns the generation to return to: the one that --undo names, or
// the one that the last reseed has replaced. If begun, some nodes have already
// returned, and the others cannot tell that generation.
func (r *reseed) undoTarget(nodes []reseedNode, begun bool) (out presence.Generation, err error) {
	if r.undo != lastGeneration {
		if out, err = config.ParseGeneration(r.undo); err != nil {
			return out, err
		}
		if !begun && !slices.ContainsFunc(nodes, func(n reseedNode) bool { return n.aside == out || n.generation == out }) {
			return out, exit.With(exit.NotFound, fmt.Errorf("no node of region %s has anything of generation %v: --undo alone finds the last one", r.region, out))
		}
		return out, nil
	}
	if begun {
		return out, exit.With(exit.Usage, errors.New("some nodes have gone back: repeat the command that the first run printed, which names the generation after --undo"))
	}
	for _, n := range nodes {
		if n.aside.Number > out.Number {
			out = n.aside
		}
	}
	if out.Number == 0 {
		return out, exit.With(exit.NotFound, fmt.Errorf("no node of region %s has put anything aside: there is no reseed to undo", r.region))
	}
	return out, nil
}

// reseeded is the answer of region reseed.
type reseeded struct {
	Region     string   `json:"region"`
	Generation string   `json:"generation"`
	Begun      []string `json:"begun"`
	Missed     []string `json:"missed"`
}

// joinNode makes a node that missed the last reseed start empty in the region's
// current generation.
func (r *reseed) joinNode(ctx context.Context) error {
	if _, err := r.gateways(ctx); err != nil {
		return err
	}
	now := generationProto(r.current)
	err := r.callNode(ctx, reseedNode{Endpoint: client.Endpoint{Role: "region", Region: r.region, Name: r.join, Address: r.join}}, func(ctx context.Context, c regionpb.RegionServiceClient) error {
		_, err := c.Reseed(ctx, &regionpb.ReseedRequest{Generation: now, Back: now})
		return err
	})
	if err != nil {
		return err
	}
	if r.e.format != formatTable {
		return r.e.json(reseeded{r.region, r.current.String(), []string{r.join}, []string{}})
	}
	fmt.Fprintf(r.e.out, "region %s: the node at %s begins anew, in generation %v\n", r.region, r.join, r.current)
	return nil
}

func (r *reseed) restore(ctx context.Context, n reseedNode) (out *regionpb.PrepareReseedResponse, err error) {
	req := &regionpb.PrepareReseedRequest{From: r.from, Of: r.of}
	if r.at != "" {
		at, err := time.Parse(time.RFC3339Nano, r.at)
		if err != nil {
			return nil, err
		}
		req.AtUnixMs = at.UnixMilli()
	}
	err = r.callNode(ctx, n, func(ctx context.Context, c regionpb.RegionServiceClient) (err error) {
		out, err = c.PrepareReseed(ctx, req)
		if status.Code(err) == codes.NotFound {
			return exit.With(exit.NotFound, fmt.Errorf("%v: %s", n.Endpoint, status.Convert(err).Message()))
		}
		return err
	})
	return out, err
}

// restoreFirst makes one node restore the copy: the node that made it, or else
// the first one that has it. If the copies are in a directory on each host,
// most nodes do not have it. lacks lists the nodes that were asked in vain.
func (r *reseed) restoreFirst(ctx context.Context, nodes []reseedNode) (has reseedNode, out *regionpb.PrepareReseedResponse, lacks []string, err error) {
	nodes = slices.Clone(nodes)
	slices.SortStableFunc(nodes, func(a, b reseedNode) int {
		switch {
		case a.Name == r.of:
			return -1
		case b.Name == r.of:
			return 1
		}
		return 0
	})
	for _, n := range nodes {
		if out, err = r.restore(ctx, n); exit.Code(err) != exit.NotFound {
			return n, out, lacks, err
		}
		lacks = append(lacks, n.Name)
	}
	return has, nil, lacks, err
}

// prepare makes all nodes restore the copy, as many at a time as --budget
// allows. It records nodes without the copy in r.empty; they start empty and
// fetch the data from the others.
func (r *reseed) prepare(ctx context.Context, nodes []reseedNode) error {
	r.lacksCopy = map[string]bool{}
	if len(nodes) == 0 {
		return nil
	}
	has, first, lacks, err := r.restoreFirst(ctx, nodes)
	for _, name := range lacks {
		r.lacksCopy[name] = true
	}
	if exit.Code(err) == exit.NotFound && len(nodes) < len(r.nodes) {
		return nil // the nodes that have already started have restored the copy
	}
	if err != nil {
		return err
	}
	atOnce := min(max(1, r.budget<<20/max(1, first.GetBytes())), uint64(len(nodes)))
	r.e.note("%s has restored %d MB; %d others follow, %d at a time", has.Name, first.GetBytes()>>20, len(nodes)-1-len(lacks), atOnce)
	var mu sync.Mutex // protects r.empty
	restoring, ctx := errgroup.WithContext(ctx)
	restoring.SetLimit(int(atOnce))
	for _, n := range nodes {
		if n.Name == has.Name || slices.Contains(lacks, n.Name) {
			continue
		}
		restoring.Go(func() error {
			got, err := r.restore(ctx, n)
			if exit.Code(err) == exit.NotFound || err == nil && got.GetMomentUnixMs() != first.GetMomentUnixMs() { // the node's own directory has an older copy
				mu.Lock()
				defer mu.Unlock()
				r.lacksCopy[n.Name] = true
				return nil
			}
			return err
		})
	}
	if err := restoring.Wait(); err != nil {
		return err
	}
	if len(r.lacksCopy) > 0 {
		r.e.note("%s have no such copy: they begin empty, and fill from the others", strings.Join(slices.Sorted(maps.Keys(r.lacksCopy)), ", "))
	}
	return nil
}

// begin starts the generation next on the nodes. If back is set, they return to
// their data of that generation. An empty node gets next as its generation to
// return to: it has no data of that generation, and so starts empty.
func (r *reseed) begin(ctx context.Context, nodes []reseedNode, next, back presence.Generation) error {
	errs := make([]error, len(nodes))
	var all errgroup.Group
	for i, n := range nodes {
		req := &regionpb.ReseedRequest{Generation: generationProto(next)}
		if r.lacksCopy[n.Name] {
			req.Back = req.GetGeneration()
		} else if back != (presence.Generation{}) {
			req.Back = generationProto(back)
		}
		all.Go(func() error {
			errs[i] = r.callNode(ctx, n, func(ctx context.Context, c regionpb.RegionServiceClient) error {
				_, err := c.Reseed(ctx, req)
				return err
			})
			return nil
		})
	}
	_ = all.Wait()
	var begun, missed []string
	for i, n := range nodes {
		if errs[i] == nil {
			begun = append(begun, n.Name)
		} else {
			missed = append(missed, n.Name)
		}
	}
	missed = append(missed, slices.Sorted(maps.Keys(r.missing))...)
	if r.e.format != formatTable {
		if err := r.e.json(reseeded{r.region, r.next, append([]string{}, begun...), append([]string{}, missed...)}); err != nil {
			return err
		}
	} else {
		fmt.Fprintf(r.e.out, "region %s: %d nodes begin anew; write this into the files of its nodes:\ngeneration = %q\n", r.region, len(begun), r.next)
	}
	if len(missed) > 0 {
		errs = append(errs, fmt.Errorf("nodes %s were not reached: once one runs, have it begin anew: firebreak region reseed %s --join ADDRESS", strings.Join(missed, ", "), r.region))
		return exit.With(exit.Partial, errors.Join(errs...))
	}
	return nil
}
