package cli

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/decision"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/explain"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

func routeAcceptCommand(e *env) *cobra.Command {
	return withRouteDecision(e, &cobra.Command{
		Use: "accept ROUTE APP", Short: "Give a route to an app",
		Long: `Let an app's claim on a route win, although another app has the route, or the
edge's home uses its host name, or it is a wildcard of another region. To keep a
route where it is, and end the alarm about a rival claim, name the app that has it.

A working route moves only once a healthy machine of the app claims it, so you
can run this command before you rename an app. While machines in an edge's home
claim the route, that healthy machine must be there too. So each region follows
its own deploy. The decision holds until the next 'route accept' or
'route remove' of that route.

Without --home, the edges of all regions obey. The command needs a global node.`,
		Example: "  firebreak route accept shop.example.com/api shop-api --home iad",
		Args:    cobra.ExactArgs(2),
	})
}

func routeRemoveCommand(e *env) *cobra.Command {
	return withRouteDecision(e, &cobra.Command{
		Use: "remove ROUTE", Short: "End a route that has lost its machines",
		Long: `End a route that has lost its machines, before it expires. Its URLs then go to
another app that claims it, to a shorter route or a wildcard, or get 404. The
command also takes back a 'route accept', so that edges decide the route anew.

A route that machines still claim stays, and the command says so. Run it again
once they have ended.

Without --home, the edges of all regions obey. The command needs a global node.`,
		Example: "  firebreak route remove old.example.com",
		Args:    cobra.ExactArgs(1),
	})
}

// decidedRoute is a stored decision, and what the edges knew just before it.
type decidedRoute struct {
	routeview.Decision
	ClaimedBy []string `json:"claimed_by"`
	TakenBack []string `json:"taken_back"`
	Complete  bool     `json:"complete"`

	existed bool     // some edge had the route
	served  []string // the apps for which it was not vacant
	waiting []string // homes that have the route for another app, and no claim of the accepted one
}

func withRouteDecision(e *env, c *cobra.Command) *cobra.Command {
	var home string
	c.Annotations = jsonhelp.Section(decidedRouteJSON)
	c.ValidArgsFunction = cobra.NoFileCompletions
	c.RunE = func(c *cobra.Command, args []string) error {
		asked := &globalv1.RouteDecision{Route: args[0], Home: home}
		if len(args) > 1 {
			asked.App = args[1]
			if err := checkAppArgument(asked.App); err != nil { // an empty one would remove the route
				return err
			}
		}
		d, err := decision.Parse(asked)
		if err != nil {
			return exit.With(exit.Usage, err)
		}
		before, _ := explain.Routes(c.Context(), e.client, explain.RouteQuery{Host: d.Host}) // a decision needs no router
		out := describeDecision(d, before)
		err = e.client.AskGlobal(c.Context(), func(ctx context.Context, conn *client.Conn) error {
			resp, err := conn.Operator().DecideRoute(ctx, &globalv1.DecideRouteRequest{Route: out.Route, App: d.App, Home: d.Home})
			out.AtMS = resp.GetDecision().GetAtUnixMs()
			return client.NotFound(err)
		})
		if exit.Code(err) == exit.Unanswered {
			e.note("a decision needs a global node: start one, and run this command again")
		}
		if err != nil {
			return err
		}
		if !out.Complete {
			e.note("not every edge has answered: check the result with 'firebreak route list'")
		}
		return e.print(out, e.line("%s", printable.Line(out.text())))
	}
	c.Flags().StringVar(&home, "home", "", "change only the edges whose home is this `REGION`")
	return e.withTargetFlags(c, aRouter|aNode)
}

func describeDecision(d route.Decision, before routeview.List) decidedRoute {
	out := decidedRoute{
		Decision:  routeview.Decision{Route: d.Pattern.String(), App: d.App, Home: d.Home},
		ClaimedBy: []string{}, TakenBack: []string{}, Complete: before.Complete,
	}
	concerns := func(pattern string, homes ...string) bool {
		return pattern == out.Route && (d.Home == "" || slices.Contains(homes, d.Home))
	}
	add := func(apps *[]string, app string) {
		if !slices.Contains(*apps, app) {
			*apps = append(*apps, app)
		}
	}
	for _, r := range before.Routes {
		out.existed = out.existed || concerns(r.Route, r.Homes...)
		if concerns(r.Route, r.Homes...) && r.State == routeview.Active {
			add(&out.ClaimedBy, r.App)
			add(&out.served, r.App)
		}
		for _, home := range r.Homes {
			if concerns(r.Route, home) && r.State == routeview.Active && r.App != d.App && slices.Contains(r.Regions, home) {
				add(&out.waiting, home)
			}
		}
	}
	for _, r := range before.Refused {
		if concerns(r.Route, r.Home) {
			add(&out.ClaimedBy, r.App)
		}
		if concerns(r.Route, r.Home) && r.App == d.App && r.Region == r.Home {
			out.waiting = slices.DeleteFunc(out.waiting, func(home string) bool { return home == r.Home })
		}
	}
	for _, old := range before.Decisions {
		if concerns(old.Route, cmp.Or(old.Home, d.Home)) && old.App != "" && old.App != d.App {
			add(&out.TakenBack, old.App)
		}
	}
	return out
}

func (d decidedRoute) text() string {
	subject := "route " + d.Route + " at all edges: "
	if d.Home != "" {
		subject = "route " + d.Route + " at the edges of " + d.Home + ": "
	}
	if len(d.TakenBack) > 0 {
		subject += "the acceptance of " + alarm.JoinNames(d.TakenBack) + " is taken back; "
	}
	switch {
	case slices.Contains(d.ClaimedBy, d.App) && len(d.waiting) > 0:
		return subject + "accepted for app " + d.App + ", but the edges of " + alarm.JoinNames(d.waiting) +
			" keep their app until " + d.App + " claims the route in their own region"
	case d.App != "" && (slices.Contains(d.ClaimedBy, d.App) || !d.Complete):
		return subject + "accepted for app " + d.App
	case d.App != "":
		return subject + "accepted for app " + d.App + ", but no machine of that app claims it, so no request moves until one does"
	case len(d.served) > 0 && len(d.TakenBack) > 0:
		return subject + "machines of " + alarm.JoinNames(d.served) + " still claim it, so only edges that need no acceptance go on serving it"
	case len(d.served) > 0:
		return subject + "machines of " + alarm.JoinNames(d.served) + " still claim it, so edges may go on serving it. " +
			"To end it, stop them, and run this command again"
	case !d.existed && d.Complete:
		return subject + "no edge has it"
	}
	return subject + "removed"
}

const decidedRouteJSON = `
route, at_unix_ms |
app | empty for a removal
home | empty for all edges
claimed_by | the apps whose machines claim the route
taken_back | the apps whose acceptance this decision replaces
complete | false if an edge did not answer, so that these two lists may lack apps
`
