package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/apphealth"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/ops/query"
	"github.com/firebreak-dev/firebreak/internal/serve/sqlvalue"
)

// listedApp is an app with machines in at least one region.
type listedApp struct {
	App      string   `json:"app"`
	Machines int64    `json:"machines"`
	Regions  []string `json:"regions"`

	Health map[string]*apphealth.Count `json:"health"` // by region; nil if unknown
}

// healthText returns a text such as "4 of 6 (fra 0 of 2, nrt unknown)".
func (a listedApp) healthText() string {
	var sum apphealth.Count
	var notes []string
	for _, region := range slices.Sorted(maps.Keys(a.Health)) {
		count := a.Health[region]
		if count == nil {
			notes = append(notes, region+" unknown")
			continue
		}
		sum = sum.Plus(*count)
		if count.Healthy < count.All() && len(a.Health) > 1 {
			notes = append(notes, fmt.Sprintf("%s %d of %d", region, count.Healthy, count.All()))
		}
	}
	if sum == (apphealth.Count{}) {
		return "unknown"
	}
	if sum.OutOfService > 0 {
		notes = append(notes, fmt.Sprintf("%d out of service", sum.OutOfService))
	}
	text := fmt.Sprintf("%d of %d", sum.Healthy, sum.All())
	if len(notes) > 0 {
		text += " (" + strings.Join(notes, ", ") + ")"
	}
	return text
}

func appCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "app", Short: "List the apps of the fleet"}
	c.AddCommand(e.withTargetFlags(&cobra.Command{
		Use: "list", Short: "List the apps that have machines, and their regions", Args: cobra.NoArgs,
		Long: `List the apps that have machines, with the number of machines and their regions.

HEALTHY counts the started machines on live hosts whose checks do not fail. Its
total leaves out machines that are out of service: those that are stopping or
drained, have weight 0 or no address, or are on an expired host. Health is
unknown in a region that does not answer, is stale, or runs an older release.

Exits with 4 if the answer is partial: current data from some region is missing,
so its apps may not be listed.`,
		Annotations: jsonhelp.Section(appListJSON, coverageJSON),
		Example:     `  firebreak app list`,
		RunE:        func(c *cobra.Command, _ []string) error { return listApps(c.Context(), e) },
	}, aRouter))
	return c
}

func listApps(ctx context.Context, e *env) error {
	r, err := query.Apps(ctx, e.client)
	if err != nil {
		return err
	}
	if len(r.Coverage) == 0 {
		return client.ErrNoRegions
	}
	if err := printApps(&e.printer, r); err != nil {
		return err
	}
	if r.HealthErr != nil {
		e.note("health is unknown: %v", r.HealthErr)
	}
	e.warnUncovered(r.Coverage)
	return client.AnswerError(true, r.Complete)
}

func printApps(p *printer, r query.AppList) error {
	byName := map[string]*listedApp{}
	for i, row := range r.Rows {
		name := sqlvalue.Text(row[0])
		if byName[name] == nil {
			byName[name] = &listedApp{App: name, Health: map[string]*apphealth.Count{}}
		}
		n, err := strconv.ParseInt(sqlvalue.Text(row[1]), 10, 64)
		if err != nil {
			return fmt.Errorf("machines of app %s: %w", name, err)
		}
		byName[name].Machines += n
		byName[name].Regions = append(byName[name].Regions, r.Region(i))
		byName[name].Health[r.Region(i)] = nil
	}
	list := []listedApp{}
	var rows [][]string
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		a := byName[name]
		slices.Sort(a.Regions)
		maps.Copy(a.Health, r.Health[name])
		list = append(list, *a)
		rows = append(rows, []string{a.App, strconv.FormatInt(a.Machines, 10), strings.Join(a.Regions, ", "), a.healthText()})
	}
	document := struct {
		Apps     []listedApp      `json:"apps"`
		Coverage coverage.Entries `json:"coverage"`
		Complete bool             `json:"complete"`
	}{list, r.Coverage, r.Complete}
	table := func() error { return p.table([]string{"APP", "MACHINES", "REGIONS", "HEALTHY"}, rows) }
	return p.printList(document, linesOf(list), table)
}

const appListJSON = `
apps | one object for each app:
  app |
  machines | number of its machines
  regions | the regions that run it
  health | for each region, null if unknown, or its numbers of machines:
    healthy |
    failing | their checks fail
    host_down | their node is dead
    starting |
    out_of_service |
`
