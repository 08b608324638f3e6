package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/decision"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/explain"
)

func routeCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "route", Short: "Show where host names lead, and settle rival claims"}
	c.AddCommand(routeListCommand(e), routeAcceptCommand(e), routeRemoveCommand(e))
	return c
}

func routeListCommand(e *env) *cobra.Command {
	var q explain.RouteQuery
	c := e.withTargetFlags(&cobra.Command{
		Use: "list", Short: "List the routes of the edges, and the claims that they refuse",
		Long: `List the routes of the edges, the claims that they refuse, and what operators
have accepted. Each edge decides its own routes, so the command asks the edges,
at most 50. DIFFERS AT names those that have another route, or none.

A vacant route has lost its machines. It answers 503 until it expires, even if a
shorter route or a wildcard would match.

If no edge keeps routes, the command shows what a new edge in each region would
decide from the machines' labels.

Exits with 4 if an edge did not answer.`,
		Annotations: jsonhelp.Section(routeListJSON, routeJSON),
		Example:     "  firebreak route list\n  firebreak route list --edge edge-iad-1",
		Args:        cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			list, err := explain.Routes(c.Context(), e.client, q)
			if err != nil {
				return err
			}
			if err := e.printList(list, linesOf(list.Routes), func() error { return printRouteList(&e.printer, list) }); err != nil {
				return err
			}
			return noteSources(&e.printer, list.Sources)
		},
	}, aRouter)
	c.Flags().StringVar(&q.Edge, "edge", "", "ask only the edge or Go proxy with this `NAME`")
	c.Flags().StringVar(&q.App, "app", "", "list only the routes and claims of this `APP`")
	return c
}

func printRouteList(p *printer, list routeview.List) error {
	if err := printRoutes(p, list.Routes); err != nil {
		return err
	}
	printRefusals(p, list.Refused)
	var rows [][]string
	for _, d := range list.Decisions {
		if edge, isDrain := decision.EdgeOf(d.Route); isDrain && d.App != "" {
			d.Route = "edge/" + edge
		}
		if d.App != "" || slices.ContainsFunc(rows, func(row []string) bool { return row[0] == d.Route }) {
			rows = append(rows, []string{d.Route, cmp.Or(d.App, "(taken back)"), cmp.Or(d.Home, "(all)"), utc(d.AtMS)})
		}
	}
	if len(rows) == 0 {
		return nil
	}
	fmt.Fprintln(p.out)
	return p.table([]string{"ACCEPTED", "APP", "HOME", "AT"}, rows)
}

func printRoutes(p *printer, routes []routeview.Route) error {
	var rows [][]string
	for _, r := range routes {
		expires := ""
		if r.ExpiresMS > 0 {
			expires = "in " + coverage.AgeText(max(0, r.ExpiresMS-time.Now().UnixMilli()))
		}
		if r.Protocol != endpoint.HTTP1 {
			r.Service += " (" + r.Protocol + ")"
		}
		rows = append(rows, []string{r.Route, r.App, r.Service, r.State, expires, alarm.Abbreviate(r.Homes), alarm.Abbreviate(r.Edges), alarm.Abbreviate(r.Differs)})
	}
	err := p.table([]string{"ROUTE", "APP", "SERVICE", "STATE", "EXPIRES", "HOMES", "EDGES", "DIFFERS AT"}, rows)
	if i := slices.IndexFunc(routes, func(r routeview.Route) bool { return r.State == routeview.Vacant }); i >= 0 {
		fmt.Fprintf(p.out, "\nTo end a vacant route before it expires: %s\n", printable.Line(fleet.Command("route", "remove", routes[i].Route)))
	}
	return err
}

func printRefusals(p *printer, all []routeview.Refusal) {
	for _, r := range all {
		fmt.Fprintf(p.out, "\n%s\n  %s\n", printable.Line("REFUSED at "+alarm.Abbreviate(r.Edges)+": "+r.Route), printable.Line(r.Because))
		for _, s := range r.Steps {
			fmt.Fprintf(p.out, "  %s\n", printable.Line(s.String()))
		}
	}
}

// noteSources says what an answer about routes lacks, and returns an error if it is partial.
func noteSources(p *printer, s routeview.Sources) error {
	if s.Predicted {
		p.note("this is what a new edge would decide: no edge that was asked keeps routes (see 'firebreak join --help' for --proxy)")
	}
	if s.Unasked > 0 {
		p.note("%d more edges were not asked: name one with --edge", s.Unasked)
	}
	for _, e := range s.Edges {
		if e.Error != "" {
			p.note("%s: %s", e.Name, e.Error)
		}
	}
	if !s.Complete {
		return exit.With(exit.Partial, errors.New("the answer is partial: routes of an edge may be missing"))
	}
	return nil
}

const routeListJSON = `
routes | routes, as described below
decisions | what operators have decided:
  route, at_unix_ms |
  app | empty for a removal
  home | empty for all edges
` + routeSourcesJSON

const routeSourcesJSON = `refused | claims that the edges of one home refuse:
  route, app, service, region, home, edges |
  reason, because | taken, host-of-home, wildcard, not-healthy or too-many, and the same in words
  holder, decided | the app that is in its way, and whether an operator has chosen it
  steps | the remedy, as in an alarm:
    text, command, host, destroys |
edges | the edges that were asked:
  edge, home, domains |
  error | why some or all of its routes are missing
  settings, closed | for a URL: the settings files that apply; or why they close it, and true
unasked | number of further edges
predicted | true if no such edge keeps routes, and this is what new edges would decide
complete | true if no edge has an error
`

const routeJSON = `
A route:
route, host, path, app, service, protocol |
state, expires_unix_ms | active or vacant, and when a vacant route ends
accepted | true if an operator has chosen its app
regions | the regions whose claims the edges follow
edges, homes | the edges that have it, and their homes
differs_at | the edges that serve its domain, and have another route or none
`
