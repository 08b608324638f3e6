package alarm

import "slices"

// The kinds of warnings.
const (
	Spills Kind = "spill" // edges send traffic out of their home, and nobody has asked for that
	Short  Kind = "short" // fewer than half of an app's machines in a region are healthy
	Chain  Kind = "chain" // a proxy's certificate lacks its intermediate
	Path   Kind = "path"  // edges cannot connect to the machines of a region

	Unserved Kind = "unserved" // a route has lost all its machines
	Holds    Kind = "holds"    // a router has lost its list of held changes
	Globals  Kind = "globals"  // the one node that status has asked reaches no global node

	HTTPS    Kind = "https"    // a route lacks a certificate, or will soon
	Settings Kind = "settings" // a route has settings at some edges only
	Drained  Kind = "drained"  // an edge's health URL fails on purpose
	Edit     Kind = "edit"     // an edge has undone an edit of its generated file
)

// The causes of warnings.
const (
	SpillDown      Cause = "spill-down"
	SpillShort     Cause = "spill-short"
	SpillFailing   Cause = "spill-failing"
	SpillWithdrawn Cause = "spill-withdrawn"
	AppDown        Cause = "app-down"
	AppShort       Cause = "app-short"
	ChainMissing   Cause = "chain-missing"
	PathClosed     Cause = "path-closed"
	RouteUnserved  Cause = "route-unserved"

	HoldsLost        Cause = "holds-lost"
	GlobalsUnreached Cause = "globals-unreached"

	HTTPSMissing    Cause = "https-missing"
	HTTPSNotIssued  Cause = "https-not-issued"
	HTTPSExpires    Cause = "https-expires"
	SettingsMissing Cause = "settings-missing"
	SettingsAwaited Cause = "settings-awaited"
	EdgeDrained     Cause = "edge-drained"
	EditUndone      Cause = "edit-undone"
)

// warningRows are not in the Table, so no process can raise them as alarms.
// A closed path causes spills and failed requests, so it comes first.
var warningRows = slices.Concat(
	[]Row{pathClosedRow, requestsFailRow}, appWarningRows, reportedWarningRows, []Row{globalsUnreachedRow},
)

// WarningRows returns the rows of all warnings, the most urgent first.
func WarningRows() []Row { return slices.Clone(warningRows) }

const (
	hasFewHealthy = `App "{app}" has {healthy} of {all} machines healthy in region {region}: {reason}.`
	sendsAbroad   = "The edges of {region} send {percent} % of its traffic to other regions, which need the capacity for it."
	othersToo     = "This warning also applies to {others}."
)

var (
	explainApp  = Step{Text: "To see each machine", Command: firebreak("explain", "{app}")}
	addCapacity = Step{Text: "If the other regions lack the capacity, add machines there."}
)

// pathClosedRow is the warning about the closed paths that edges report.
var pathClosedRow = Row{
	Cause: PathClosed, Kind: Path, Severity: Warning, Alert: "FirebreakRequestsFail", Title: "Path closed",
	Text:  []string{"The {fault}."},
	Steps: []Step{{Text: "{remedy}."}},
}

// globalsUnreachedRow is the warning of a status that asks one region node. A router raises an alarm instead.
var globalsUnreachedRow = Row{
	Cause: GlobalsUnreached, Kind: Globals, Severity: Warning, Alert: "FirebreakWarning", Title: "No global node answers",
	Text: []string{
		"This node cannot connect to any global node.",
		"Its region keeps serving and deploying. If no other node can either, no host can join, and no certificate is renewed.",
	},
	Steps: []Step{{Text: "Check the global nodes, and the network to them. If they are lost, see docs/runbooks/global-gone.md."}},
}

// appWarningRows are the warnings that an observer finds. Each is about some apps of one region.
var appWarningRows = []Row{
	{
		Cause: AppDown, Kind: Short, Severity: Warning, Alert: "FirebreakAppShort", Title: "No healthy machine",
		Text:  []string{hasFewHealthy, othersToo, "Further apps there that are short of healthy machines: {unnamed}."},
		Steps: []Step{explainApp},
	},
	{
		Cause: SpillDown, Kind: Spills, Severity: Warning, Alert: "FirebreakAppSpills", Title: "No healthy machine, so traffic spills",
		Text:  []string{hasFewHealthy, sendsAbroad, othersToo},
		Steps: []Step{explainApp, addCapacity},
	},
	{
		Cause: SpillShort, Kind: Spills, Severity: Warning, Alert: "FirebreakAppSpills", Title: "Short of healthy machines, so traffic spills",
		Text:  []string{hasFewHealthy, sendsAbroad, othersToo},
		Steps: []Step{explainApp, addCapacity},
	},
	{
		Cause: SpillFailing, Kind: Spills, Severity: Warning, Alert: "FirebreakAppSpills", Title: "Machines fail, so traffic spills",
		Text:  []string{`App "{app}" has machines in region {region} that fail their checks, or do not answer.`, sendsAbroad, othersToo},
		Steps: []Step{explainApp, addCapacity},
	},
	{
		Cause: SpillWithdrawn, Kind: Spills, Severity: Warning, Alert: "FirebreakAppSpills", Title: "No machine left, so traffic spills",
		Text: []string{`App "{app}" has a route, but no machine left in region {region}.`, sendsAbroad, othersToo},
		Steps: []Step{
			{Text: "Start the app in {region} again."},
			addCapacity,
			{Text: "If the app has moved on purpose, this warning ends after a day, or when the edges of {region} restart."},
		},
	},
	{
		Cause: AppShort, Kind: Short, Severity: Warning, Alert: "FirebreakAppShort", Title: "Short of healthy machines",
		Text:  []string{hasFewHealthy, othersToo},
		Steps: []Step{explainApp},
	},
}

var supplySettings = []Step{
	{Text: "Copy that file to this edge's directory 'proxy.settings', which is /etc/firebreak/routes by default."},
	{Text: "If this edge does not need it, create a file there that has only a comment, named {file} with your proxy's extension."},
}

var limitDomains = Step{Text: "If this edge should not serve a name, list the others in 'proxy.domains' in its configuration file, and restart it."}

// reportedWarningRows are the warnings that a process finds in its own work.
var reportedWarningRows = []Row{
	{
		Cause: RouteUnserved, Kind: Unserved, Severity: Warning, Alert: "FirebreakRequestsFail", Title: "Route without machines",
		Text: []string{`App "{app}" runs, but none of its machines claims the route {route} any more, so its requests get 503.`, othersToo},
		Steps: []Step{
			{Text: "Deploy the app with this route again."},
			{Text: "If the route has ended on purpose, wait a day, or remove it", Command: firebreak("route", "remove", "{route}", "--home", "{home?}")},
		},
	},
	{
		Cause: SettingsAwaited, Kind: Settings, Severity: Warning, Alert: "FirebreakWarning", Title: "Route waits for its settings",
		Text:  []string{"The route {route} answers 503 at this edge, which lacks the settings file {file} of edge {edge}.", othersToo},
		Steps: supplySettings,
	},
	{
		Cause: SettingsMissing, Kind: Settings, Severity: Warning, Alert: "FirebreakWarning", Title: "Route served without its settings",
		Text:  []string{"This edge serves the route {route} without the settings file {file} of edge {edge}, so a login in it does not apply here.", othersToo},
		Steps: supplySettings,
	},
	{
		Cause: HoldsLost, Kind: Holds, Severity: Warning, Alert: "FirebreakWarning", Title: "Held changes forgotten",
		Text: []string{
			"At its start, the router could not read {file}: {detail}.",
			"It has forgotten which changes were held or denied, so canaries try them again.",
			"This warning ends an hour after that start, or with the next one.",
		},
		Steps: []Step{{Text: "If a machine had crashed proxies, fix or withdraw it. Check the router's disk."}},
	},
	{
		Cause: HTTPSMissing, Kind: HTTPS, Severity: Warning, Alert: "FirebreakWarning", Title: "Route without a certificate",
		Text: []string{"The edge has no certificate for {hosts}, so it serves no HTTPS there."},
		Steps: []Step{
			{Text: "Put a certificate and its key in the directory 'proxy.certificates', which is /etc/firebreak/certificates by default."},
			limitDomains,
		},
	},
	{
		Cause: HTTPSNotIssued, Kind: HTTPS, Severity: Warning, Alert: "FirebreakWarning", Title: "No certificate from the CA",
		Text: []string{"The proxy has not obtained or renewed a certificate for {hosts}, so HTTPS fails there, or will soon."},
		Steps: []Step{
			{Text: "Check that DNS leads each name to this edge, and that ports 80 and 443 are open. The proxy's log has the CA's answer."},
			{Text: "If the log has no order, many names have used up the edge's budget of orders: fix those, or wait for it to refill."},
			{Text: "If Traefik's certificates last less than 90 days, set 'proxy.acme_lifetime' in the edge's configuration file, and join again."},
			limitDomains,
		},
	},
	{
		Cause: HTTPSExpires, Kind: HTTPS, Severity: Warning, Alert: "FirebreakWarning", Title: "A route's certificate expires soon",
		Text:    []string{"The certificate in {file} expires at {time}.", "Clients then refuse {hosts}."},
		Steps:   []Step{{Text: "Replace it with a renewed one, or remove it if no route needs it."}},
		Subject: []string{"file"},
	},
	{
		Cause: ChainMissing, Kind: Chain, Severity: Warning, Alert: "FirebreakWarning", Title: "Certificate lacks its chain",
		Text:    []string{"The certificate in {file} lacks the intermediate certificate of its issuer, so many clients refuse it."},
		Steps:   []Step{{Text: "Append the intermediate certificates to {file}."}},
		Subject: []string{"file"},
	},
	{
		Cause: EdgeDrained, Kind: Drained, Severity: Warning, Alert: "FirebreakWarning", Title: "Edge drained",
		Text:    []string{"The health URL of edge {edge} answers 503, so DNS failover and balancers avoid it. Its routes still serve."},
		Steps:   []Step{{Text: "To end the drain", Command: firebreak("undrain", "edge/{edge}")}},
		Subject: []string{"edge"},
	},
	{
		Cause: EditUndone, Kind: Edit, Severity: Warning, Alert: "FirebreakWarning", Title: "Edit of a generated file undone",
		Text: []string{"A person, or a program such as certbot, changed {file}.", "The edge writes that file from {template}, and undid the change at {time}."},
		Steps: []Step{
			{Text: "Put certificates in the directory 'proxy.certificates', and settings for routes in 'proxy.settings'. For other changes, use a template of your own."},
			{Text: "This warning ends after a day, or when the edge restarts."},
		},
		Subject: []string{"file"},
	},
}
