package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/data/query"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/region/worker"
)

// foundRegion is one region in the answer of where.
type foundRegion struct {
	Region   string `json:"region"`
	Locality string `json:"locality"`
	Class    uint32 `json:"class"`
	AtLeast  int    `json:"at_least"` // minimum number of machines in this class
	Machines *int64 `json:"machines"` // nil if the region has not counted them
}

type whereAnswer struct {
	App            string           `json:"app"`
	Regions        []foundRegion    `json:"regions"` // nearest first
	Coverage       coverage.Entries `json:"coverage"`
	Complete       bool             `json:"complete"`
	DirectoryAgeMS int64            `json:"directory_age_ms"` // negative if the router has had none since its start
}

func whereCommand(e *env) *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use:   "where APP",
		Short: "Show the regions in which an app has machines",
		Long: `Show the regions in which an app has machines, and how many each one has,
healthy or not. For a region that does not answer, the command shows the rounded
number of its last report, such as "8 or more". A region is "covered" if it
answered, or is known not to run the app.

Exit codes:

    0  the app was found, and every region is covered
    3  no region has the app, and every region is covered
    4  some region is not covered, whether or not the app was found`,
		Annotations: jsonhelp.Section(whereJSON, coverageJSON),
		Example:     `  firebreak where web`,
		Args:        cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			app, tag := endpoint.SplitTag(args[0])
			if err := checkAppArgument(app); err != nil {
				return err
			}
			if tag != "" {
				return exit.Usagef("'where' does not accept a tag: omit it, or run: %s", fleet.Command("explain", args[0]))
			}
			return e.client.AskRouter(c.Context(), func(ctx context.Context, conn *client.Conn) error {
				return where(ctx, &e.printer, conn, app)
			})
		},
	}, aRouter)
}

// checkAppArgument refuses an invalid name of an app, and suggests the name that a source would publish.
func checkAppArgument(app string) error {
	err := fleet.App(app).Check()
	if err == nil {
		return nil
	}
	if mapped := worker.AppName(app); mapped != "" {
		err = fmt.Errorf("%w; did you mean %s?", err, mapped)
	}
	return exit.With(exit.Usage, err)
}

func where(ctx context.Context, p *printer, conn *client.Conn, app string) error {
	r, err := conn.Router().Lookup(ctx, &routerpb.LookupRequest{App: app})
	if err != nil {
		return err
	}
	a := whereAnswer{
		App: app, Regions: []foundRegion{}, Coverage: coverage.EntriesOf(r.GetCoverage()),
		Complete: r.GetComplete(), DirectoryAgeMS: r.GetDirectoryAgeMs(),
	}
	for _, f := range r.GetRegions() {
		low, _ := appreport.Class(f.GetClass()).Bounds()
		a.Regions = append(a.Regions, foundRegion{f.GetRegion(), f.GetLocality(), f.GetClass(), low, nil})
	}
	if len(a.Regions) == 0 && len(a.Coverage) == 0 {
		return client.ErrNoRegions
	}
	a.countMachines(ctx, conn)
	if err := p.print(a, func() error { return printWhere(p, a) }); err != nil {
		return err
	}
	a.warn(p)
	return client.AnswerError(len(a.Regions) > 0, a.Complete)
}

// countWithinMS limits the wait for the regions' counts.
const countWithinMS = 3000

// countMachines asks the covered regions how many machines the app has. The directory knows only a class.
func (a *whereAnswer) countMachines(ctx context.Context, conn *client.Conn) {
	covered := &routerpb.Regions{}
	for _, f := range a.Regions {
		if a.Coverage[f.Region].Covered() {
			covered.Regions = append(covered.Regions, f.Region)
		}
	}
	if len(covered.Regions) == 0 {
		return
	}
	counts, _ := query.FromRouter(ctx, conn, &routerpb.QueryRequest{ // a region without a row has no count
		Sql:       "SELECT count(*) FROM fleet_current WHERE app = ?",
		Args:      []*clusterpb.Value{{Kind: &clusterpb.Value_Text{Text: []byte(a.App)}}},
		Where:     &routerpb.QueryRequest_Regions{Regions: covered},
		TimeoutMs: countWithinMS,
	})
	for i, f := range a.Regions {
		if row := slices.Index(counts.Regions, f.Region); row >= 0 && len(counts.Rows[row]) == 1 {
			if n, err := strconv.ParseInt(sqlvalue.Text(counts.Rows[row][0]), 10, 64); err == nil {
				a.Regions[i].Machines = &n
			}
		}
	}
}

// lacksGlobal reports whether a region is stale only because the router hears from no global node, which
// passes on the regions' reports. A report is some seconds older than the router's list, so it expires first.
func (a *whereAnswer) lacksGlobal(c coverage.Entry) bool {
	maxAgeMS := coverage.MaxAge.Milliseconds()
	isStale := c.State == coverage.Stale.String() || c.State == coverage.PrunedStale.String()
	wasFresh := a.DirectoryAgeMS > maxAgeMS/3 && c.AgeMS >= 0 && c.AgeMS-a.DirectoryAgeMS <= maxAgeMS
	return isStale && c.Detail == "" && (wasFresh || a.DirectoryAgeMS < 0)
}

// warn says why regions are not covered.
func (a *whereAnswer) warn(p *printer) {
	others := maps.Clone(a.Coverage)
	maps.DeleteFunc(others, func(_ string, c coverage.Entry) bool { return a.lacksGlobal(c) })
	if len(others) < len(a.Coverage) {
		p.note("no global node answers the router, so it has only old reports of the regions, which may be healthy: start a global node")
	}
	p.warnUncovered(others)
}

func printWhere(p *printer, a whereAnswer) error {
	var rows [][]string
	for _, f := range a.Regions {
		c := a.Coverage[f.Region]
		state := c.State
		if a.lacksGlobal(c) {
			state += ": no global node has answered" + coverage.SinceText(time.Now(), a.DirectoryAgeMS)
		} else if !c.Covered() && c.AgeMS > 0 {
			state += ": no answer" + coverage.SinceText(time.Now(), c.AgeMS)
		}
		count := fmt.Sprintf("%d or more", f.AtLeast)
		if f.Machines != nil {
			count = strconv.FormatInt(*f.Machines, 10)
		} else if c.Covered() {
			state += " by its last report, but it did not answer now"
		}
		rows = append(rows, []string{f.Region, f.Locality, count, state})
	}
	return p.table([]string{"REGION", "LOCALITY", "MACHINES", "COVERAGE"}, rows)
}

const whereJSON = `
app |
regions | the regions that run it, the nearest first:
  region, locality |
  machines | the app's number of machines in the region; null if the region did not answer
  class | a rough measure of the app's number of machines in the region; see 'at_least'
  at_least | the region had at least this many machines when it last reported
directory_age_ms | time since a global node confirmed the router's list of apps and regions
`
