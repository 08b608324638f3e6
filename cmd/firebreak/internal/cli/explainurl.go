package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/client"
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

func explainURL(ctx context.Context, e *env, target string, q explain.Query) error {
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
	if err := e.print(a, func() error { return printURL(&e.printer, a) }); err != nil {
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

func printURL(p *printer, a explain.URLAnswer) error {
	fmt.Fprintln(p.out, printable.Line(a.Host+a.Path+": "+a.Because))
	if a.Route != nil {
		if len(a.Route.Differs) > 0 {
			fmt.Fprintln(p.out, "The edges disagree. Those that no row lists under EDGES answer 404.")
		}
		fmt.Fprintln(p.out)
		if err := printRoutes(p, append([]routeview.Route{*a.Route}, a.Others...)); err != nil {
			return err
		}
	}
	printRefusals(p, a.Refused)
	if a.Explanation == nil {
		return printAttention(p, a.Attention)
	}
	fmt.Fprintln(p.out)
	for _, note := range a.Notes {
		fmt.Fprintf(p.out, "%s\n\n", printable.Line(note))
	}
	app := *a.Explanation
	app.Attention = slices.Concat(app.Attention, a.Attention)
	return printExplanation(p, app)
}

const explainURLJSON = `
For a URL:
url, host, path | the URL, and its host name and path as they are matched
route, edge | the route that most edges have, or null, and one of those edges
skips_home | true if the machines in that edge's home do not claim the route, and so do not serve it
because | where the URL leads, or why it has no route
others | the routes of edges that disagree
explanation | for an active route: the answer about its app and service
attention | the alarms of the edges that were asked, and those about labels
notes | doubtful machines in the pool, and what the answer does not cover
` + routeSourcesJSON
