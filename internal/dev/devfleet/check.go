package devfleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Check is one thing that was checked.
type Check struct {
	Name   string `json:"name"`
	OK     bool   `json:"ok"`
	Detail string `json:"detail"` // what differs, or what was compared
}

// NewCheck returns a check that fails if anything differs, and tells the first differences.
// Good is its detail otherwise.
func NewCheck(name string, differs []string, good string) Check {
	if len(differs) == 0 {
		return Check{Name: name, OK: true, Detail: good}
	}
	return Check{Name: name, Detail: list(differs)}
}

// RegionReport is a region as its nodes show it.
type RegionReport struct {
	Nodes    int    `json:"nodes"`
	Machines int    `json:"machines"`
	Root     string `json:"root"` // of all nodes if they are equal, else empty
}

// Result is a whole self-check.
type Result struct {
	Checks  []Check
	Regions map[fleet.Region]RegionReport
	Truth   Snapshot
}

// Err names the checks that failed, or is nil.
func (r Result) Err() error {
	var errs []error
	for _, c := range r.Checks {
		if !c.OK {
			errs = append(errs, fmt.Errorf("%s: %s", c.Name, c.Detail))
		}
	}
	return errors.Join(errs...)
}

// CheckConfig of a self-check.
type CheckConfig struct {
	World    World
	Apps     []fleet.App         // looked up even if they have no machine
	More     func(*Look) []Check // further checks in each look; nil for none
	Progress func(string)        // called every 10 s with the checks that still fail; nil for no calls
	Within   time.Duration       // how long checks may fail; zero means 90 s, and 1 s more for each node
}

const (
	CallTimeout = 10 * time.Second       // of one question to a node
	lookEvery   = 500 * time.Millisecond // the time between two looks
	tellEvery   = 10 * time.Second       // the time between two calls of Progress
	maxAtOnce   = 8                      // questions at one time
)

// CheckAll compares every tier with the truth. It asks from outside, as users do: each
// node of a region for its rows, each global node for its directory, each router for
// routes and for the machines of all regions. It looks again until no check fails, or
// until the time is over. Traffic must have stopped before.
func CheckAll(ctx context.Context, cfg CheckConfig) Result {
	w := cfg.World
	if cfg.Within == 0 {
		cfg.Within = 90*time.Second + time.Duration(len(w.Plan().Nodes))*time.Second
	}
	deadline, told := w.Now().Add(cfg.Within), w.Now()
	var before map[fleet.Region]RegionReport
	for {
		l := &Look{World: w, Apps: cfg.Apps}
		result := l.all(ctx)
		if cfg.More != nil {
			result.Checks = append(result.Checks, cfg.More(l)...)
		}
		result.Checks = append(result.Checks, quiet(before, result.Regions))
		before = result.Regions
		if result.Err() == nil || w.Now().After(deadline) {
			return result
		}
		if cfg.Progress != nil && w.Now().Sub(told) > tellEvery {
			told = w.Now()
			cfg.Progress(result.waits())
		}
		if w.Wait(ctx, lookEvery) != nil {
			return result
		}
	}
}

// waits names the checks that fail.
func (r Result) waits() string {
	var names []string
	for _, c := range r.Checks {
		if !c.OK {
			names = append(names, c.Name)
		}
	}
	return "still waiting for these checks to pass: " + strings.Join(names, ", ")
}

// quiet checks that no region's data is still changing.
func quiet(before, now map[fleet.Region]RegionReport) Check {
	for r, is := range now {
		if is.Root == "" || before[r].Root != is.Root {
			return NewCheck("quiet", []string{"a region's data is still changing"}, "")
		}
	}
	return NewCheck("quiet", nil, "no region's data is still changing")
}

// Look is one look at everything.
type Look struct {
	World World
	Apps  []fleet.App // to look up, sorted
	Truth Snapshot

	braked map[Listing]bool // apps whose withdrawal a brake holds
}

// Answer is the answer to a question about something, mostly a node, or the reason why there is none.
type Answer[About, View any] struct {
	Of   About
	View View
	Err  error
}

// Ask asks the same question about each of these, some at a time.
func Ask[About, View any](ctx context.Context, all []About, question func(context.Context, About) (View, error)) []Answer[About, View] {
	out := make([]Answer[About, View], len(all))
	var g errgroup.Group
	g.SetLimit(maxAtOnce)
	for i, about := range all {
		g.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, CallTimeout)
			defer cancel()
			view, err := question(ctx, about)
			out[i] = Answer[About, View]{about, view, err}
			return nil
		})
	}
	_ = g.Wait() // they return nothing
	return out
}

func (l *Look) all(ctx context.Context) Result {
	plan := l.World.Plan()
	checks := []Check{l.daemons(ctx), l.nodes(ctx)}
	views := map[fleet.Region][]Answer[Node, View]{}
	for _, v := range Ask(ctx, plan.Of(Region), l.World.Look) {
		views[v.Of.Region] = append(views[v.Of.Region], v)
	}
	l.Truth = l.World.Truth().Snapshot()
	for app := range l.Truth.Apps() {
		l.Apps = append(l.Apps, app)
	}
	slices.Sort(l.Apps)
	l.Apps = slices.Compact(l.Apps)

	result := Result{Regions: map[fleet.Region]RegionReport{}, Truth: l.Truth}
	for _, r := range plan.Spec.Regions {
		c, root := equal(r, views[r])
		checks = append(checks, c)
		result.Regions[r] = RegionReport{Nodes: len(views[r]), Machines: len(l.Truth.In(r)), Root: root}
	}
	checks = append(checks, l.onePlace())
	for _, r := range plan.Spec.Regions {
		checks = append(checks, machinesOf(r, views[r], l.Truth.In(r)))
	}
	checks = append(checks, l.directories(ctx)...)
	for _, n := range plan.Of(Router) {
		checks = append(checks, l.router(ctx, n)...)
	}
	result.Checks = checks
	return result
}

// daemons checks that every daemon has told its node of all changes.
func (l *Look) daemons(ctx context.Context) Check {
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	var differs []string
	if err := l.World.Idle(ctx); err != nil {
		differs = strings.Split(err.Error(), "\n")
	}
	return NewCheck("daemons", differs, fmt.Sprintf("%d worker daemons have published all their changes", len(l.World.Plan().Places())))
}

// nodes checks that every node says that it is ready.
func (l *Look) nodes(ctx context.Context) Check {
	var differs []string
	all := Ask(ctx, l.World.Plan().Nodes, func(ctx context.Context, n Node) (struct{}, error) { return struct{}{}, l.World.Ready(ctx, n) })
	for _, n := range all {
		if n.Err != nil {
			differs = append(differs, fmt.Sprintf("%v: %v", n.Of, n.Err))
		}
	}
	return NewCheck("nodes", differs, fmt.Sprintf("%d nodes are ready", len(all)))
}

// onePlace checks that every machine runs on one worker only: a hand-over must leave no copy.
func (l *Look) onePlace() Check {
	at := map[fleet.MachineID]Machine{}
	var differs []string
	for _, m := range l.Truth {
		if other, twice := at[m.ID]; twice {
			differs = append(differs, fmt.Sprintf("machine %v also runs on %v", other, m.Place))
		}
		at[m.ID] = m
	}
	return NewCheck("one place", differs, fmt.Sprintf("each of %d machines runs on exactly one worker", len(l.Truth)))
}

// equal checks that all nodes of a region have received the same changes, and lack none.
// Root is empty if they differ.
func equal(r fleet.Region, nodes []Answer[Node, View]) (c Check, root string) {
	var differs []string
	var first *Answer[Node, View]
	for i := range nodes {
		n := &nodes[i]
		add := func(format string, args ...any) {
			differs = append(differs, fmt.Sprintf("%v: %s", n.Of, fmt.Sprintf(format, args...)))
		}
		if n.Err != nil {
			add("%v", n.Err)
			continue
		}
		if first == nil {
			first = n
		}
		if n.View.Withheld > 0 {
			add("%d records are withheld", n.View.Withheld)
		}
		if n.View.Gaps > 0 {
			add("%d changesets are missing", n.View.Gaps)
		}
		if n.View.Root != first.View.Root {
			add("root hash is %s, but %v has %s", n.View.Root, first.Of, first.View.Root)
		}
		if n.View.Rows != first.View.Rows {
			add("has %d rows, but %v has %d", n.View.Rows, first.Of, first.View.Rows)
		}
	}
	good := ""
	if len(differs) == 0 && first != nil {
		root = first.View.Root
		good = fmt.Sprintf("%d nodes, %d rows, root hash %s, nothing withheld", len(nodes), first.View.Rows, root)
	}
	return NewCheck("region "+string(r)+" equal", differs, good), root
}

// machinesOf checks that every node of a region shows the machines that run there.
func machinesOf(r fleet.Region, nodes []Answer[Node, View], want Snapshot) Check {
	var differs []string
	for _, n := range nodes {
		if n.Err != nil {
			differs = append(differs, fmt.Sprintf("%v: %v", n.Of, n.Err))
		} else if d := want.Diff(n.View.Machines); d != "" {
			differs = append(differs, fmt.Sprintf("%v: %s", n.Of, d))
		}
	}
	return NewCheck("region "+string(r)+" machines", differs, fmt.Sprintf("every node shows the expected %d machines", len(want)))
}
