package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/explain"
)

// isURL reports whether an argument is no APP or APP+TAG. The name of an app has no dot, colon or slash.
// One like Shop.API is more likely an app as its source spells it.
func isURL(argument string) bool {
	name, _, _ := strings.Cut(argument, "+")
	return strings.ContainsAny(name, ":/") || strings.Contains(name, ".") && name == strings.ToLower(name)
}

func explainURL(ctx context.Context, e *env, x explainer, target string, q explain.Query) error {
	if q.Service != "" {
		return exit.Usagef("the route of a URL names its service: leave out --service")
	}
	if _, err := routeview.ParseURL(target); err != nil {
		return exit.With(exit.Usage, err)
	}
	a, err := explain.URL(ctx, e.client, target, q.Edge)
	if err != nil {
		return err
	}
	if err := e.print(a, func() error { return x.printURL(a) }); err != nil {
		return err
	}
	if err := noteSources(&e.printer, a.Sources); err != nil {
		return err
	}
	if a.Explanation == nil {
		return exit.With(exit.NotFound, errors.New("the URL leads to no machine"))
	}
	return client.AnswerError(len(a.Explanation.Machines) > 0, a.Explanation.Complete)
}

func (x explainer) printURL(a explain.URLAnswer) error {
	fmt.Fprintln(x.out, printable.Line(a.Host+a.Path+": "+a.Because))
	if a.Explanation != nil {
		x.printSummary(*a.Explanation)
	}
	if err := cmp.Or(x.printDestinations(a.Destinations), x.printRoute(a)); err != nil {
		return err
	}
	printRefusals(x.printer, a.Refused)
	if a.Explanation == nil {
		return printAttention(x.printer, a.Attention)
	}
	app := *a.Explanation
	app.Attention = slices.Concat(app.Attention, a.Attention)
	if err := x.printDetails(app); err != nil {
		return err
	}
	for _, note := range a.Notes {
		if x.verbose || note != explain.LimitsNote {
			fmt.Fprintf(x.out, "\n%s\n", printable.Line(note))
		}
	}
	return nil
}

func (x explainer) printDestinations(all []explain.Destination) error {
	if len(all) == 0 {
		return nil
	}
	var rows [][]string
	for _, d := range all {
		rows = append(rows, []string{alarm.Abbreviate(d.Edges), cmp.Or(d.Home, "none"), d.GoesTo})
	}
	fmt.Fprintln(x.out, "\nThe edges send it to different places. For the machines of another edge, add --edge NAME.")
	return x.table([]string{"EDGES", "HOME", "TRAFFIC GOES TO"}, rows)
}

// printRoute prints the routes, unless the first line says all: the edges agree on an active one.
func (x explainer) printRoute(a explain.URLAnswer) error {
	if a.Route == nil || a.Explanation != nil && len(a.Route.Differs) == 0 && !x.verbose {
		return nil
	}
	fmt.Fprintln(x.out)
	if len(a.Route.Differs) > 0 {
		fmt.Fprintln(x.out, "The edges disagree. Those that no row lists under EDGES answer 404.")
	}
	return printRoutes(x.printer, append([]routeview.Route{*a.Route}, a.Others...))
}

const explainURLJSON = `
For a URL:
url, host, path | the URL, and its host name and path as they are matched
route, edge | the route that most edges have, or null, and one of those edges
skips_home | true if the machines in that edge's home do not claim the route, and so do not serve it
because | where the URL leads, or why it has no route
others | the routes of edges that disagree
destinations | only if edges send the URL to different places; one object for each home and route:
  edges, home |
  goes_to | the app and the regions' shares at the first of these edges, in words
explanation | for an active route or a private name: the answer about its app and service
attention | the alarms of the edges that were asked, and those about labels
notes | doubtful machines in the pool, and what the answer does not cover
` + routeSourcesJSON
