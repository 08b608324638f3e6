package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	rule "github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/history"
	"github.com/firebreak-dev/firebreak/router/overview"
)

// explanation says which machines of an app get traffic, and why.
type explanation struct {
	App            string             `json:"app"`
	Service        string             `json:"service"`          // whose traffic is explained; empty if no machine has a port
	Router         string             `json:"router"`           // name of the router that was asked
	DirectoryAgeMS int64              `json:"directory_age_ms"` // age of the router's list of apps and regions; negative if it never had one
	Regions        []explainedRegion  `json:"regions"`
	Machines       []explainedMachine `json:"machines"`  // machines that get traffic come first, the best first
	Attention      []trouble.Trouble  `json:"attention"` // problems that keep traffic away, each with the next command
	Coverage       coverages          `json:"coverage"`
	Complete       bool               `json:"complete"`
	Changes        []history.Change   `json:"changes,omitempty"` // recent changes of the app if it has no machines; the newest first
	Near           []string           `json:"near,omitempty"`    // apps with similar names, if nothing is known about the app
}

// explainedRegion describes what one region answered.
type explainedRegion struct {
	Region   string `json:"region"`
	Machines int    `json:"machines"`
	Routable int    `json:"routable"`
	AtLeast  int    `json:"at_least"` // number of machines in the region's last report; used if the region does not answer
	Because  string `json:"because"`
	AgeMS    int64  `json:"age_ms"` // age of the region's data; negative if unknown
}

// explainedMachine is a machine with the reason why it gets traffic or not.
type explainedMachine struct {
	machine
	Traffic bool   `json:"traffic"` // proxies have it in their list for the service
	Because string `json:"because"`
	AgeMS   int64  `json:"age_ms,omitempty"` // how long the reason has applied; zero if unknown

	listed       rule.Machine
	lacksService bool // the machine is routable, but lacks the service
}

func (e *env) explainCommand() *cobra.Command {
	var service string
	c := e.withTargetFlags(&cobra.Command{
		Use:   "explain APP",
		Short: "Explain which machines of an app get traffic, and why",
		Long: `Explain which machines of an app get traffic, and why. The answer shows what each
region answered, whether each machine is "routable" or why not, how old these facts
are, and the next command for each problem. It also names the holds by which the
router that answers keeps changes of the app from its proxies.

Machines are listed in the order in which a proxy near that router tries them for
the service http, or for the one that --service names.

Exit codes are those of where.`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			if err := fleet.App(args[0]).Check(); err != nil {
				return exit.With(exit.Usage, err)
			}
			ctx, cancel := context.WithTimeout(c.Context(), e.client.Timeout())
			defer cancel()
			return e.withRouterView(ctx, func(ctx context.Context, w *client.Conn) error { return e.explain(ctx, w, args[0], service) })
		},
	}, aRouter)
	c.Flags().StringVar(&service, "service", "", "the service whose traffic to explain, as `NAME` or NAME/udp (default http)")
	return c
}

func (e *env) explain(ctx context.Context, w *client.Conn, app, service string) error {
	var told struct {
		Locality       string // of the router; older ones do not say
		DirectoryAgeMS int64  `json:"directory_age_ms"`
		Machines       []json.RawMessage
		Regions        []struct {
			Region, Locality string
			AtLeast          int `json:"at_least"`
			Draining         bool
		}
		Coverage coverages
		Complete bool
		Near     []string
	}
	var around overview.Fleet
	var holds []hold
	g, both := errgroup.WithContext(ctx)
	g.Go(func() error { return w.Get(both, "apps/"+url.PathEscape(app), &told) })
	g.Go(func() error { return w.Get(both, "fleet", &around) })
	g.Go(func() (err error) { holds, err = askHolds(both, w); return err })
	if err := g.Wait(); err != nil {
		return err
	}
	if len(told.Coverage) == 0 {
		return errNoRegions
	}
	x := explanation{
		App: app, Router: w.At.Name, DirectoryAgeMS: told.DirectoryAgeMS, Coverage: told.Coverage, Complete: told.Complete, Near: told.Near,
		Regions: []explainedRegion{}, Machines: []explainedMachine{}, Attention: []trouble.Trouble{},
	}
	reported, localities, drained := map[string]int{}, map[string]string{}, map[string]bool{}
	for _, r := range told.Regions {
		reported[r.Region], localities[r.Region], drained[r.Region] = r.AtLeast, r.Locality, r.Draining
	}
	for _, raw := range told.Machines {
		m, err := explainMachine(raw, around.Nodes, told.Coverage)
		if err != nil {
			return fmt.Errorf("%v: %w", w.At, err)
		}
		m.listed.Locality, m.listed.Drained = localities[m.Region], drained[m.Region]
		if m.Routable && m.listed.Drained {
			m.Because, m.AgeMS = "routable, after the others: its region is being drained", 0
		}
		x.Machines = append(x.Machines, m)
	}
	x.chooseMachines(told.Locality, service)
	x.explainRegions(reported, time.Now())
	for i, r := range x.Regions {
		if a := alarmOf(around, "region "+r.Region); r.AgeMS < 0 && a != nil && a.AgeMS > 0 {
			x.Regions[i].AgeMS = a.AgeMS
		}
	}
	x.findAttention(around, holds)
	if len(x.Machines) == 0 && len(x.silentRegions()) == 0 {
		if err := x.findChanges(ctx, w); err != nil {
			return err
		}
	} else {
		x.Near = nil
	}
	if err := e.printExplanation(x); err != nil {
		return err
	}
	if len(x.Near) > 0 {
		e.note("near that name: %s", strings.Join(x.Near, ", "))
	}
	return answerError(len(x.Machines) > 0, x.Complete)
}

// findChanges fetches recent changes of an app that has no machines.
func (x *explanation) findChanges(ctx context.Context, w *client.Conn) error {
	var told struct{ Changes []history.Change }
	if err := w.Get(ctx, "changes?limit=5&app="+url.QueryEscape(x.App), &told); err != nil {
		return err
	}
	x.Changes = changesOf(x.App, told.Changes)
	x.Near = slices.DeleteFunc(x.Near, func(app string) bool { return app == x.App })
	return nil
}

// changesOf returns the last changes of an app, the newest first. A change may
// cover several apps.
func changesOf(app string, all []history.Change) (out []history.Change) {
	for _, some := range slices.Backward(all) {
		for _, c := range some.Each() {
			if c.What == "app" && c.Name == app && len(out) < 5 {
				out = append(out, c)
			}
		}
	}
	return out
}

// silentRegions lists the regions that reported machines of the app but do not
// answer.
func (x *explanation) silentRegions() (out []explainedRegion) {
	for _, r := range x.Regions {
		if r.onlyReported() {
			out = append(out, r)
		}
	}
	return out
}

// onlyReported reports whether the region has machines of the app, but does not
// answer to list them.
func (r explainedRegion) onlyReported() bool { return r.Machines == 0 && r.AtLeast > 0 }

// explainMachine parses a machine and determines why it gets traffic or not.
func explainMachine(raw json.RawMessage, nodes []overview.Node, regions coverages) (explainedMachine, error) {
	var p regionpb.Machine
	var of struct{ Region string }
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(raw, &p); err != nil {
		return explainedMachine{}, fmt.Errorf("a machine: %w", err)
	}
	if err := json.Unmarshal(raw, &of); err != nil {
		return explainedMachine{}, fmt.Errorf("a machine: %w", err)
	}
	m := explainedMachine{machine: fromMachine(&p), Because: "routable"}
	m.Region, m.listed = of.Region, rule.Machine{Machine: &p, Region: of.Region, Silent: !regions[of.Region].Covered()}
	switch {
	case !m.Routable:
		m.Because = cmp.Or(strings.Join(m.WhyNot[:min(1, len(m.WhyNot))], ""), "its region does not say why")
		if m.Health == "failing" && strings.Contains(m.Because, "health") && m.HealthSince > 0 {
			m.AgeMS = time.Since(time.UnixMilli(m.HealthSince)).Milliseconds()
		}
	case m.Draining:
		m.Because = "routable, after the others: its worker is being drained"
	case m.Suspect:
		m.Because = "routable, after the others: its node is silent"
		if i := slices.IndexFunc(nodes, func(n overview.Node) bool { return n.Region == m.Region && n.Name == m.Worker }); i >= 0 && nodes[i].State != "alive" {
			m.Because, m.AgeMS = "routable, after the others: its node is "+nodes[i].State, nodes[i].StateAgeMS
		}
	case m.Health == "warning":
		m.Because = "routable, after the others: its health checks give a warning"
		if m.HealthSince > 0 {
			m.AgeMS = time.Since(time.UnixMilli(m.HealthSince)).Milliseconds()
		}
	case m.Contested:
		m.Because = "routable, and contested: another worker runs it too"
	case !regions[m.Region].Covered():
		m.Because, m.AgeMS = "routable, as its region was last heard", regions[m.Region].AgeMS
	}
	return m, nil
}

// coverageWords describes each coverage state.
var coverageWords = map[string]string{
	"live": "it answered", "pruned": "it confirms that it runs none", "stale": "what it said is old", "pruned_stale": "nothing proves that it runs none",
	"timeout": "it did not answer in time", "unreachable": "it cannot be reached", "refused": "it refuses", "fenced": "it reports in another generation",
	"held": "it has withdrawn the app, and the brake at global holds that",
}

// explainRegions describes each region's answer. Regions with machines that get
// traffic come first.
func (x *explanation) explainRegions(reported map[string]int, now time.Time) {
	for name, c := range x.Coverage {
		r := explainedRegion{Region: name, Because: cmp.Or(coverageWords[c.State], c.State), AgeMS: -1}
		if !c.Covered() {
			r.AtLeast = reported[name]
		}
		switch {
		case c.AsOfMS > 0:
			r.AgeMS = max(0, now.UnixMilli()-c.AsOfMS)
		case c.AgeMS > 0:
			r.AgeMS = c.AgeMS
		}
		for _, m := range x.Machines {
			if m.Region != name {
				continue
			}
			r.Machines++
			if m.Routable {
				r.Routable++
			}
		}
		r.AtLeast = max(r.AtLeast, r.Machines)
		x.Regions = append(x.Regions, r)
	}
	slices.SortFunc(x.Regions, func(a, b explainedRegion) int {
		return cmp.Or(cmp.Compare(b.Routable, a.Routable), cmp.Compare(b.Machines, a.Machines), cmp.Compare(b.AtLeast, a.AtLeast), cmp.Compare(a.Region, b.Region))
	})
}
