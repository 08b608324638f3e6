package dev

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/lab"
)

// comparison is the flags of `firebreak dev compare`.
type comparison struct {
	flags
	fault, output, version string
}

// compareCommand returns `firebreak dev compare`.
func compareCommand(version string) *cobra.Command {
	c := comparison{version: version, flags: flags{globals: 3, routers: 1, moveRate: "off", brakes: "observe"}}
	cmd := &cobra.Command{
		Use:   "compare --fault FAULT",
		Short: "Show what a fault does to regions, and to one flat cluster",
		Long: `Run the same nodes, traffic and fault twice, one after the other: as regions, and
as one flat region. Print what the fault did to each, side by side. The fault is
of the first region; it begins after a quarter of the duration.

With poison-edge the flat region also has no canaries. Its edges hang; with
--fault 'poison-edge crash' they crash.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return c.run(cmd) },
	}
	f := cmd.Flags()
	f.StringVar(&c.fault, "fault", "", "storm, mass-delete, poison, poison-edge, upgrade, kill, stop or partition")
	offered := cobra.FixedCompletions([]string{"storm", "mass-delete", "poison", "poison-edge", "upgrade", "kill", "stop", "partition"}, cobra.ShellCompDirectiveNoFileComp)
	if err := cmd.RegisterFlagCompletionFunc("fault", offered); err != nil {
		panic(err) // only if there is no such flag
	}
	f.StringSliceVar(&c.regions, "regions", []string{"iad", "ams", "nrt"}, "names of the regions")
	f.IntVar(&c.workers, "workers", 3, "workers of each region")
	f.StringVar(&c.edges, "edges", "", "`number` of edges (default: 30 with poison-edge, else one in each of the first 3 regions)")
	f.DurationVar(&c.exitAfter, "duration", 20*time.Second, "of each run, from when it is ready")
	f.StringVar(&c.traffic, "traffic", "20/s", "invented changes, as N/s")
	f.StringVar(&c.requestRate, "requests", defaultRequests, "requests through the edges, as N/s, or off")
	f.Uint64Var(&c.seed, "seed", 1, "seed of the invented traffic")
	f.StringVarP(&c.output, "output", "o", "table", "table or json")
	return cmd
}

// poisonedEdges is the default number of edges with the fault poison-edge.
const poisonedEdges = 30

// options returns the flags as those of a dev with two levels, and the fault.
func (c *comparison) options() (options, lab.Command, error) {
	o, err := c.parse(map[string]bool{"data": true})
	errs := []error{err}
	if err == nil {
		errs = append(errs, o.spec.Flat().Check())
	}
	o.guest = false
	if c.exitAfter < 4*time.Second {
		errs = append(errs, fmt.Errorf("--duration %v: want at least 4s", c.exitAfter))
	}
	if c.output != "table" && c.output != "json" {
		errs = append(errs, fmt.Errorf("--output %q: want table or json", c.output))
	}
	cmd := lab.Command{}
	if words := strings.Fields(c.fault); len(words) == 0 {
		errs = append(errs, errors.New("--fault: want one, as in --fault storm"))
	} else if len(o.spec.Regions) > 0 {
		if cmd, err = lab.Parse(slices.Insert(words, 1, "region", string(o.spec.Regions[0]))); err != nil {
			errs = append(errs, fmt.Errorf("--fault: %w", err))
		}
	}
	if cmd.Kind == lab.PoisonEdge {
		o.edgeCount = cmp.Or(o.edgeCount, poisonedEdges)
	}
	return o, cmd, errors.Join(errs...)
}

func (c *comparison) run(cmd *cobra.Command) error {
	o, what, err := c.options()
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	dir, err := os.MkdirTemp("", "firebreak-compare-")
	if err != nil {
		return fmt.Errorf("directory of the federations: %w", err)
	}
	defer os.RemoveAll(dir) // throw-away federations
	say := newProgress(cmd.ErrOrStderr())
	t := table{
		Fault: what.String(), Regions: len(o.spec.Regions), Workers: o.spec.Workers,
		Seed: c.seed, Duration: c.exitAfter.Seconds(), Version: c.version, ofEdges: what.Kind == lab.PoisonEdge,
	}
	for _, federation := range []struct {
		name string
		spec lab.Spec
		into *side
	}{{"two-levels", o.spec, &t.TwoLevels}, {"flat", o.spec.Flat(), &t.Flat}} {
		say.sayf("running %s for %v; with its start and its check that takes a minute or two", federation.name, c.exitAfter)
		o.spec, o.data = federation.spec, filepath.Join(dir, federation.name)
		o.noCanary = t.ofEdges && federation.into == &t.Flat
		if *federation.into, err = c.measure(cmd.Context(), o, what, say); err != nil {
			return fmt.Errorf("%s: %w", federation.name, err)
		}
	}
	if o.requests > 0 && min(t.TwoLevels.Requests, t.Flat.Requests) == 0 {
		say.sayf("nothing was served within %v, so the table says nothing about requests: take a longer --duration", c.exitAfter)
	}
	if c.output == "json" {
		out := json.NewEncoder(cmd.OutOrStdout())
		out.SetIndent("", "  ")
		return out.Encode(t)
	}
	return t.write(cmd.OutOrStdout())
}

var errInterrupted = errors.New("interrupted")

// measure runs one federation, and returns what the fault did to it.
func (c *comparison) measure(ctx context.Context, o options, what lab.Command, say *progress) (side, error) {
	s := &session{options: o, version: c.version, out: io.Discard, say: say, throwAway: true}
	s.steps = lab.Script{{At: c.exitAfter / 4, Command: what, Line: 1}}
	if err := s.run(ctx); err != nil {
		return side{}, err
	}
	if len(s.result.Faults) == 0 {
		return side{}, errors.Join(errInterrupted, ctx.Err())
	}
	v, e := s.result.Faults[0], s.result.Edges
	out := side{
		Nodes: len(s.federation.Plan().Of(lab.Region)), Touched: v.Nodes, Rows: v.Written, Withheld: v.Held,
		Requests: e.Requests, Failed: e.Errors, AtLost: e.LostEdge, Stopped: e.StoppedMachine,
		Edges: len(s.edges), Lost: v.Edges, Canaries: !o.noCanary,
	}
	for _, r := range v.Regions {
		out.Bytes += r.Bytes
		out.Restarts += r.Restarts
	}
	return out, nil
}
