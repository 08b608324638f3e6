package trouble

// The kinds whose first row is in this file.
const (
	TooManyApps Kind = "too-many-apps" // clients that watch all apps do not get all
	Held        Kind = "held"          // an app's changes have waited for a canary for over 15 s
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
	XDSNoClusters      Cause = "xds-no-clusters"
	XDSWaits           Cause = "xds-waits"
	EdgeHasNoRouter    Cause = "edge-has-no-router"
)

// Sentences and steps that several rows share.
const (
	changesWait  = "Changes of app {app} in region {region} have waited since {date}."
	othersKeep   = "The other proxies keep what they have of the app."
	noFurtherApp = `Edges with apps = ["*"] keep the apps that they have, and get no further ones.`
)

var (
	restartProxies = Step{Text: "Restart proxies that hang or have crashed, and fix or withdraw a bad machine: the router tries again by itself."}
	nameApps       = []Step{{Text: "List the apps of these edges by name."}}
)

var proxyRows = []Row{
	{
		Cause: MachineHeld, Kind: Held, Severity: Critical, Alert: "FirebreakChangesHeld", Title: "Changes held",
		Text: []string{changesWait, `{proxies} got machine "{machine}" of worker {region}/{worker} first, and did not pass a check afterwards.`, othersKeep},
		Steps: []Step{
			restartProxies,
			{Text: "To keep only this machine back", Command: firebreak("canary", "deny", "{region}/{worker}")},
			{Text: "To send it to all proxies, which it may hurt too", Command: firebreak("canary", "release", "{region}/{worker}"), Destroys: true},
		},
		Subject: []string{"region", "app"},
	},
	{
		Cause: MachinesHeld, Kind: Held, Severity: Critical, Alert: "FirebreakChangesHeld", Title: "Changes held",
		Text:    []string{changesWait, "{proxies} got {count} machines first, and did not pass a check afterwards.", othersKeep},
		Steps:   []Step{restartProxies, {Text: "To see the machines", Command: firebreak("canary", "list")}},
		Subject: []string{"region", "app"},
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
		Cause: TemplateFails, Kind: Template, Severity: Critical, Alert: "FirebreakProxyNotUpdated", Title: "Template fails",
		Text:        []string{"Template {template} does not update {file}: {detail}.", "The proxy keeps the machines that it has."},
		Steps:       []Step{{Text: "Remove the cause; the edge tries again by itself."}},
		Subject:     []string{"file"},
		FollowsHere: []Kind{Disk},
	},
	{
		Cause: TemplateWaits, Kind: Template, Severity: Critical, Alert: "FirebreakProxyNotUpdated", Title: "Template waits for a region",
		Text:    []string{"Template {template} does not update {file}: {detail}.", "The proxy keeps the machines that it has."},
		Steps:   []Step{{Text: "Bring the region back. To go on with what is known instead, set partial = true."}},
		Subject: []string{"file"},
	},
	{
		Cause: TemplateIncomplete, Kind: Template, Severity: Warning, Alert: "FirebreakProxyNotUpdated", Title: "Template is incomplete",
		Text:    []string{"Template {template} updates {file} {detail}."},
		Steps:   []Step{{Text: "Remove the cause; the edge tries again by itself."}},
		Subject: []string{"file"},
	},
	{
		Cause: XDSRefused, Kind: XDS, Severity: Critical, Alert: "FirebreakProxyNotUpdated", Title: "Proxy refuses an update",
		Text:    []string{"xDS client {client} refuses the {resources} of {names}, and keeps its old ones.", "Its reason: {detail}."},
		Steps:   []Step{{Text: "Correct the machines or the proxy's configuration; the edge sends the next change by itself."}},
		Subject: []string{"client", "resources"},
	},
	{
		Cause: XDSNoClusters, Kind: XDS, Severity: Critical, Alert: "FirebreakProxyNotUpdated", Title: "Proxy gets no clusters",
		Text:    []string{"xDS client {client} gets no list of clusters, and keeps its old one: {detail}."},
		Steps:   []Step{{Text: "Check 'apps' and 'routers' in the edge's configuration file."}},
		Subject: []string{"client"},
	},
	{
		Cause: XDSWaits, Kind: XDS, Severity: Critical, Alert: "FirebreakProxyNotUpdated", Title: "Proxy waits for a region",
		Text:    []string{"xDS client {client} gets no list of clusters, and keeps its old one: {detail}."},
		Steps:   []Step{{Text: "Bring the region back. To go on without it instead, set partial = true."}},
		Subject: []string{"client"},
	},
	{
		Cause: EdgeHasNoRouter, Kind: NodeSilent, Severity: Critical, Title: "No router answers",
		Text:  []string{"No router answers the edge, so the proxy keeps the machines that it has: {detail}."},
		Steps: []Step{{Text: "Start a router. If they run, check 'routers' in the edge's configuration file, its certificate, and the network."}},
	},
}
