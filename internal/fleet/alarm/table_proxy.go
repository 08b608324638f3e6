package alarm

// The kinds whose first row is in this file.
const (
	TooManyApps Kind = "too-many-apps" // clients that watch all apps do not get all
	Held        Kind = "held"          // for over 15 s, an app's new rows have stayed in their region, or a proxy has withheld one
	Template    Kind = "template"      // an edge cannot write a template's file, or the proxy does not take it
	XDS         Kind = "xds"           // a proxy refuses what an edge sends by xDS, or gets no clusters
)

// The causes between routers, edges and proxies.
const (
	MachineHeld        Cause = "machine-held"
	MachinesHeld       Cause = "machines-held"
	RegionOverAppLimit Cause = "region-over-app-limit"
	FleetOverAppLimit  Cause = "fleet-over-app-limit"
	TemplateFails      Cause = "template-fails"
	TemplateWaits      Cause = "template-waits"
	TemplateIncomplete Cause = "template-incomplete"
	XDSRefused         Cause = "xds-refused"
	XDSSettings        Cause = "xds-settings"
	XDSNoClusters      Cause = "xds-no-clusters"
	XDSWaits           Cause = "xds-waits"
	ProxyAbsent        Cause = "proxy-absent"
	RoutesNotLoaded    Cause = "routes-not-loaded"
	EdgeHasNoRouter    Cause = "edge-has-no-router"
)

// Sentences and steps that several rows share.
const (
	appsInRegion = "{apps} in {region}"
	changesWait  = "Changes to app {app} in region {region} have been held back since {date}."
	homeHasIt    = "The proxies whose home is {home} load its changes at once, but each withholds a machine that has made it crash, hang or fail its check."
	othersKeep   = "The proxies outside {border} lack these changes. Machines that end still leave them at once."
	noFurtherApp = `Edges with apps = ["*"] keep their current apps, but receive no new ones.`
)

var (
	restartProxies = Step{Text: "Fix or withdraw any bad machine, and restart proxies that are down or hang. A change goes on as soon as one proxy survives it."}
	nameApps       = []Step{{Text: "In the configuration files of the affected edges, list the apps by name in the key 'apps'."}}
)

var proxyRows = []Row{
	{
		Cause: MachineHeld, Kind: Held, Severity: Critical, Alert: "FirebreakChangesHeld", Title: "Changes held", About: appsInRegion,
		Text: []string{changesWait, `{proxies} received machine "{machine}" of worker {region}/{worker}, and then did not pass the canary check (a proxy must stay healthy with a change before other regions get it).`, homeHasIt, othersKeep},
		Steps: []Step{
			restartProxies,
			{Text: "To keep this machine in its region until it changes", Command: firebreak("canary", "deny", "{border}/{worker}", "--machine", "{machine}")},
			{Text: "To let all proxies load the machine, although it may break them", Command: firebreak("canary", "release", "{region}/{worker}", "--machine", "{machine}"), Destroys: true},
		},
		Subject: []string{"region", "app"},
	},
	{
		Cause: MachinesHeld, Kind: Held, Severity: Critical, Alert: "FirebreakChangesHeld", Title: "Changes held", About: appsInRegion,
		Text:    []string{changesWait, "{proxies} received {count} machines, and then did not pass the canary check (a proxy must stay healthy with a change before other regions get it).", homeHasIt, othersKeep},
		Steps:   []Step{restartProxies, {Text: "To see the machines", Command: firebreak("canary", "list")}},
		Subject: []string{"region", "app"},
	},
	{
		Cause: ProxyAbsent, Kind: XDS, Severity: Critical, Alert: "FirebreakProxyNotUpdated", Title: "Proxy not running",
		Text:  []string{"The edge runs, but {detail}.", "Requests to this proxy fail, or go to outdated machines."},
		Steps: []Step{{Text: "Start the proxy. If it is running, check its log."}, {Text: "If this edge needs no proxy, remove the tables [pools] and [proxy] from its configuration file, and restart it."}},
	},
	{
		Cause: RoutesNotLoaded, Kind: Template, Severity: Critical, Alert: "FirebreakProxyNotUpdated", Title: "Proxy does not load the routes",
		Text: []string{"{config} no longer loads {file}.", "So the proxy serves no routes, or will lose them at its next reload."},
		Steps: []Step{
			{Text: "To add the missing line again", Command: firebreak("join", "--proxy", "{proxy}"), Host: "{place}"},
			{Text: "If you or a tool write that file, keep the line '{line}' after your own sites, and reload the proxy."},
		},
	},
	{
		Cause: RegionOverAppLimit, Kind: TooManyApps, Severity: Warning, Title: "Too many apps",
		Text:  []string{"More than {limit} apps run in {regions}.", noFurtherApp},
		Steps: nameApps,
	},
	{
		Cause: FleetOverAppLimit, Kind: TooManyApps, Severity: Warning, Title: "Too many apps",
		Text:  []string{"The fleet has more than {limit} apps.", noFurtherApp},
		Steps: nameApps,
	},
	{
		Cause: TemplateFails, Kind: Template, Severity: Critical, Alert: "FirebreakProxyNotUpdated", Title: "Template failing",
		Text:        []string{"Template {template} cannot update {file}: {detail}.", "The proxy keeps its last known machines."},
		Steps:       []Step{{Text: "Fix the cause; the edge retries automatically."}},
		Subject:     []string{"file"},
		FollowsHere: []Kind{Disk},
	},
	{
		Cause: TemplateWaits, Kind: Template, Severity: Critical, Alert: "FirebreakProxyNotUpdated", Title: "Template waiting for a region",
		Text:    []string{"Template {template} cannot update {file}: {detail}.", "The proxy keeps its last known machines."},
		Steps:   []Step{{Text: "Bring the region back. To continue with partial data instead, set 'partial = true' in the edge's configuration file."}},
		Subject: []string{"file"},
	},
	{
		Cause: TemplateIncomplete, Kind: Template, Severity: Warning, Alert: "FirebreakProxyNotUpdated", Title: "Template output incomplete",
		Text:    []string{"Template {template} updates {file} {detail}."},
		Steps:   []Step{{Text: "Fix the cause; the edge retries automatically."}},
		Subject: []string{"file"},
	},
	{
		Cause: XDSRefused, Kind: XDS, Severity: Critical, Alert: "FirebreakProxyNotUpdated", Title: "Proxy rejects an update",
		Text:    []string{"xDS client {client} rejects the {resources} of {names}, and keeps its previous ones.", "Reason: {detail}."},
		Steps:   []Step{{Text: "Correct the machines or the proxy's configuration; the edge sends the next change automatically."}},
		Subject: []string{"client", "resources"},
	},
	{
		Cause: XDSSettings, Kind: XDS, Severity: Critical, Alert: "FirebreakProxyNotUpdated", Title: "Invalid settings of a route",
		Text:    []string{"Envoy cannot use the settings in {file}, so their routes answer 503: {detail}."},
		Steps:   []Step{{Text: "Correct or remove {file}."}, {Text: "The files add up, so {remedy}."}},
		Subject: []string{"file"},
	},
	{
		Cause: XDSNoClusters, Kind: XDS, Severity: Critical, Alert: "FirebreakProxyNotUpdated", Title: "Proxy gets no clusters",
		Text:    []string{"xDS client {client} receives no list of clusters, and keeps its previous list: {detail}."},
		Steps:   []Step{{Text: "Check 'apps' and 'routers' in the edge's configuration file."}},
		Subject: []string{"client"},
	},
	{
		Cause: XDSWaits, Kind: XDS, Severity: Critical, Alert: "FirebreakProxyNotUpdated", Title: "Proxy waiting for a region",
		Text:    []string{"xDS client {client} receives no list of clusters, and keeps its previous list: {detail}."},
		Steps:   []Step{{Text: "Bring the region back. To continue without it instead, set 'partial = true' in the edge's configuration file."}},
		Subject: []string{"client"},
	},
	{
		Cause: EdgeHasNoRouter, Kind: NodeSilent, Severity: Critical, Title: "No router answers",
		Text:  []string{"No router answers the edge, so the proxy keeps its last known machines: {detail}.", "An edge with a home still follows that region, if it reaches its nodes."},
		Steps: []Step{{Text: "Start a router. If routers are running, check the key 'routers' in the edge's configuration file, the edge's certificate, and the network. If the routers and global nodes have new addresses, run the join command on the edge's host with --global."}},
	},
}
