package edgewait

import (
	"cmp"
	"context"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Uncounted returns the edges that do not count the requests of some machines' app, and why.
func Uncounted(ctx context.Context, node regionpb.RegionServiceClient, names, ignoredEdges []string) ([]Reason, error) {
	_, uncounted, err := newCounter(node, names, ignoredEdges).ask(ctx)
	return uncounted, err
}

// counter asks the edges for the counts of some machines.
type counter struct {
	finder
	names, ignored []string
}

func newCounter(node regionpb.RegionServiceClient, names, ignoredEdges []string) *counter {
	return &counter{finder: finder{node: node}, names: names, ignored: ignoredEdges}
}

// ask returns the counts of the edges that have them, and why the others have none. It asks about the published machines.
func (c *counter) ask(ctx context.Context) (counts []*regionpb.EdgeCounts, uncounted []Reason, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	machines, _, err := c.findAll(ctx)
	if err != nil || len(machines) == 0 {
		return nil, []Reason{}, err
	}
	questions := questionsAbout(machines)
	questions[0].Counts = true
	reply, err := c.node.AskEdges(ctx, &regionpb.AskEdgesRequest{Question: questions[0], IgnoredEdges: c.ignored})
	if err != nil {
		return nil, nil, fmt.Errorf("ask the edges: %w", err)
	}
	r := Result{Pending: []Reason{}}
	for _, a := range reply.GetAnswers() {
		switch {
		case a.GetCounts() != nil:
			counts = append(counts, a.GetCounts())
		case !a.GetUnconcerned():
			r.add(Reason{Edge: a.GetEdge(), Reason: cmp.Or(a.GetReason(), "it sends no counts: upgrade it, and the nodes of its region")})
		}
	}
	if len(counts)+len(r.Pending) == 0 {
		r.add(Reason{Reason: "no edge of this region answers for the app " + questions[0].GetApp()})
	}
	return counts, r.Pending, nil
}

// findAll returns the published machines, and the names of the others.
func (c *counter) findAll(ctx context.Context) (found []*regionpb.Machine, missing []string, err error) {
	for _, name := range c.names {
		switch m, err := c.find(ctx, name); {
		case err != nil:
			return nil, nil, err
		case m == nil:
			missing = append(missing, name)
		default:
			found = append(found, m)
		}
	}
	return found, missing, nil
}

// requireOneApp returns an error unless all machines exist, and one question covers them.
func (c *counter) requireOneApp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	machines, missing, err := c.findAll(ctx)
	switch {
	case err != nil:
		return err
	case len(missing) > 0:
		return exit.With(exit.NotFound, fmt.Errorf("the region has no machine %q: check the name, and wait with --served first", missing[0]))
	case len(questionsAbout(machines)) > 1:
		return exit.Usagef("a verdict is about machines of one app on one worker: run the command for each")
	}
	return nil
}
