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
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/ops/query"
	"github.com/firebreak-dev/firebreak/internal/serve/sqlvalue"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// listedApp is an app with machines in at least one region.
type listedApp struct {
	App      string   `json:"app"`
	Machines int64    `json:"machines"`
	Regions  []string `json:"regions"`
}

func appCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "app", Short: "List the apps of the fleet"}
	c.AddCommand(e.withTargetFlags(&cobra.Command{
		Use: "list", Short: "List the apps that have machines, and their regions", Args: cobra.NoArgs,
		Long: `List the apps that have machines, with the number of machines and their regions.

Exits with 4 if the answer is partial: current data from some region is missing,
so its apps may not be listed.`,
		Annotations: jsonhelp.Section(appListJSON, coverageJSON),
		Example:     `  firebreak app list`,
		RunE:        func(c *cobra.Command, _ []string) error { return listApps(c.Context(), e) },
	}, aRouter))
	return c
}

func listApps(ctx context.Context, e *env) error {
	var r query.Answer
	err := e.client.AskRouter(ctx, func(ctx context.Context, conn *client.Conn) (err error) {
		r, err = query.FromRouter(ctx, conn, &routerpb.QueryRequest{
			Sql: `SELECT app, count(*) FROM fleet_current GROUP BY app`, TimeoutMs: e.client.Timeout().Milliseconds(),
		})
		return err
	})
	if err != nil {
		return err
	}
	if len(r.Coverage) == 0 {
		return client.ErrNoRegions
	}
	if err := printApps(&e.printer, r); err != nil {
		return err
	}
	e.warnUncovered(r.Coverage)
	return client.AnswerError(true, r.Complete)
}

func printApps(p *printer, r query.Answer) error {
	byName := map[string]*listedApp{}
	for i, row := range r.Rows {
		name := sqlvalue.Text(row[0])
		if byName[name] == nil {
			byName[name] = &listedApp{App: name}
		}
		n, err := strconv.ParseInt(sqlvalue.Text(row[1]), 10, 64)
		if err != nil {
			return fmt.Errorf("machines of app %s: %w", name, err)
		}
		byName[name].Machines += n
		byName[name].Regions = append(byName[name].Regions, r.Region(i))
	}
	list := []listedApp{}
	var rows [][]string
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		a := byName[name]
		slices.Sort(a.Regions)
		list = append(list, *a)
		rows = append(rows, []string{a.App, strconv.FormatInt(a.Machines, 10), strings.Join(a.Regions, ", ")})
	}
	document := struct {
		Apps     []listedApp      `json:"apps"`
		Coverage coverage.Entries `json:"coverage"`
		Complete bool             `json:"complete"`
	}{list, r.Coverage, r.Complete}
	table := func() error { return p.table([]string{"APP", "MACHINES", "REGIONS"}, rows) }
	return p.printList(document, linesOf(list), table)
}

const appListJSON = `
apps | one object for each app:
  app |
  machines | number of its machines
  regions | the regions that run it
`
