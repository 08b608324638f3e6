package alarm

// Route is the kind of alarm for a route that an edge lacks, although machines claim it or settings name it.
const Route Kind = "route"

// The causes of refused claims.
const (
	RouteTaken      Cause = "route-taken"
	RouteVacant     Cause = "route-vacant"
	RouteServices   Cause = "route-services"
	RouteHostOfHome Cause = "route-host-of-home"
	RouteWildcard   Cause = "route-wildcard"
	RoutesOverLimit Cause = "routes-over-limit"
	RoutesRefused   Cause = "routes-refused"
)

// SettingsUnmatched is the cause for settings files that apply to no route.
const SettingsUnmatched Cause = "settings-unmatched"

const (
	routeAtEdges = "{route} at {where}"
	claimsRoute  = "App {app} in region {region} claims the route {route}"
	affectsHome  = "This affects the edges of {home}."
)

// The argument {edges} names the edges that a command changes: without a home, those are all. An edge
// leaves out {service} if an acceptance would not help, and {keep} if the holder cannot be kept.
var (
	acceptClaim  = Step{Text: "To send the route's requests to the service {service} of app {app} at {edges}", Command: firebreak("route", "accept", "{route}", "{app}", "--home", "{home?}")}
	keepHolder   = Step{Text: "To keep the route for app {keep} at {edges}, and end this alarm", Command: firebreak("route", "accept", "{route}", "{keep}", "--home", "{home?}")}
	removeVacant = Step{Text: "If app {holder} does not need the route again, end it", Command: firebreak("route", "remove", "{route}", "--home", "{home?}")}
	removeLabel  = Step{Text: "If the claim is a mistake, remove the route from the machines of app {app} in region {region}."}
	listRoutes   = Step{Text: "To see all routes and refused claims", Command: firebreak("route", "list")}

	claimSubject = []string{"route", "app"}
)

var routeRows = []Row{
	{
		Cause: RouteTaken, Kind: Route, Severity: Warning, Title: "Route refused", About: routeAtEdges,
		Text:    []string{claimsRoute + ", but app {holder} has it, and still gets its requests.", affectsHome},
		Steps:   []Step{removeLabel, keepHolder, acceptClaim},
		Subject: claimSubject, Becomes: RouteVacant,
	},
	{
		Cause: RouteVacant, Kind: Route, Severity: Critical, Title: "Route kept for absent machines", About: routeAtEdges,
		Text:    []string{claimsRoute + ", but it is kept for app {holder}, for a day after its last machine.", "Its requests get 503 meanwhile.", affectsHome},
		Steps:   []Step{{Text: "To keep the route as it was, start the machines of app {holder} that had it."}, acceptClaim, removeVacant},
		Subject: claimSubject,
	},
	{
		Cause: RouteServices, Kind: Route, Severity: Warning, Title: "Route names two services", About: routeAtEdges,
		Text:    []string{claimsRoute + " for the service {service}, but its other machines claim it for another service, which gets the requests.", affectsHome},
		Steps:   []Step{{Text: "Name the same service in the route of all machines of the app."}, keepHolder},
		Subject: claimSubject,
	},
	{
		Cause: RouteHostOfHome, Kind: Route, Severity: Warning, Title: "Route refused", About: routeAtEdges,
		Text:    []string{claimsRoute + ", but app {holder} uses that host name in region {home}, so the edges of {home} ignore the claim."},
		Steps:   []Step{removeLabel, keepHolder, acceptClaim},
		Subject: claimSubject,
	},
	{
		Cause: RouteWildcard, Kind: Route, Severity: Notice, Title: "Foreign wildcard not served", About: routeAtEdges,
		Text:    []string{claimsRoute + ".", "The edges of {home} serve a wildcard of another region only if you accept it, because it may cover their own sites."},
		Steps:   []Step{acceptClaim, listRoutes},
		Subject: claimSubject,
	},
	{
		Cause: RoutesOverLimit, Kind: Route, Severity: Warning, Title: "Too many routes",
		Text: []string{
			"Region {region} has too many routes, so edges refuse further ones.",
			"One of them is {example}, of app {example_app}.",
			"The limits are {limit} routes, {paths} paths of one wildcard, and 'proxy.max_foreign_routes' at the edges of other regions.",
		},
		Steps: []Step{
			{Text: "Remove the routes that you do not need, or replace many host names by a wildcard."},
			listRoutes,
			{Text: "If an edge of another region needs more routes, raise 'proxy.max_foreign_routes' in its configuration file, and restart it. Its proxy then reloads more slowly."},
		},
		Subject: []string{"region"},
	},
	{
		Cause: RoutesRefused, Kind: Route, Severity: Warning, Title: "More routes refused",
		Text:  []string{"More than {limit} claims on routes are refused, and the others have no alarm of their own."},
		Steps: []Step{listRoutes},
	},
	{
		Cause: SettingsUnmatched, Kind: Route, Severity: Notice, Title: "Settings without a route",
		Text:  []string{"The settings in {names} apply to no route, so a login in them protects nothing."},
		Steps: []Step{{Text: "Correct the file name if it is mistyped. If the route comes later, keep the file."}},
	},
}
