package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphealth"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/ops/data/query"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

// listedApp is an app with machines in at least one region.
type listedApp struct {
	App      string   `json:"app"`
	Machines int64    `json:"machines"`
	Regions  []string `json:"regions"`

	Health map[string]*apphealth.Count `json:"health"` // by region; nil if unknown

	partial bool // Machines lacks those of some region
}

func (a listedApp) machinesText() string {
	if a.partial {
		return fmt.Sprint("at least ", a.Machines)
	}
	return fmt.Sprint(a.Machines)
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
	if sum.Asleep > 0 {
		notes = append(notes, fmt.Sprintf("%d asleep", sum.Asleep))
	}
	if sum.OutOfService > sum.Asleep {
		notes = append(notes, fmt.Sprintf("%d out of service", sum.OutOfService-sum.Asleep))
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
total leaves out machines that are asleep, or out of service: those that are
stopping or drained, have weight 0 or no address, or are on a retired host.
Health is unknown in a region that does not answer, or is stale.

Exits with 4 if the answer is partial: current data from some region is missing.
The apps that it last reported are still listed. Their MACHINES is a lower
bound.`,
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

// appsByName returns the apps that the regions have sent, and those that the router knows in the
// regions without a live answer.
func appsByName(r query.AppList) (map[string]*listedApp, error) {
	byName := map[string]*listedApp{}
	add := func(name, region string) *listedApp {
		if byName[name] == nil {
			byName[name] = &listedApp{App: name, Health: map[string]*apphealth.Count{}}
		}
		a := byName[name]
		a.Regions = append(a.Regions, region)
		a.Health[region] = nil
		return a
	}
	for i, row := range r.Rows {
		name := sqlvalue.Text(row[0])
		n, err := strconv.ParseInt(sqlvalue.Text(row[1]), 10, 64)
		if err != nil {
			return nil, fmt.Errorf("machines of app %s: %w", name, err)
		}
		add(name, r.Region(i)).Machines += n
	}
	for name, regions := range r.Health {
		for region := range regions {
			sent := byName[name] != nil && slices.Contains(byName[name].Regions, region)
			if !sent && r.Coverage[region].State != coverage.Live.String() {
				a := add(name, region)
				a.Machines = max(a.Machines, 1) // zero would tell a script that the app is unused
				a.partial = true
			}
		}
	}
	return byName, nil
}

func printApps(p *printer, r query.AppList) error {
	byName, err := appsByName(r)
	if err != nil {
		return err
	}
	list := []listedApp{}
	var rows [][]string
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		a := byName[name]
		slices.Sort(a.Regions)
		maps.Copy(a.Health, r.Health[name])
		list = append(list, *a)
		rows = append(rows, []string{a.App, a.machinesText(), strings.Join(a.Regions, ", "), a.healthText()})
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
  machines | number of its machines; a lower bound if one of its regions does not answer
  regions | the regions that run it, or did when they last reported
  health | for each region, null if unknown, or its numbers of machines:
    healthy |
    failing | their checks fail
    host_down | their node is dead
    starting |
    out_of_service |
    asleep | those of out_of_service that only sleep
`
