package alarm

// The kinds whose first row is in this file.
const (
	RegionRemoved  Kind = "region-removed"  // nodes of a region that was removed still run
	GlobalUnlisted Kind = "global-unlisted" // no region reports to a global node: none has it in its configuration
	Reports        Kind = "reports"         // reports of a region are held or refused by the global nodes
	OrderLost      Kind = "order-lost"      // routers or edges keep an order about a region that their source has lost
)

// The causes in the reports of regions to the global nodes.
const (
	NoGateway             Cause = "no-gateway"
	ReportsRefused        Cause = "reports-refused"
	AppReportRefused      Cause = "app-report-refused"
	ReportsNotListed      Cause = "reports-not-listed"
	WithdrawalsHeld       Cause = "withdrawals-held"
	WithdrawalsLetThrough Cause = "withdrawals-let-through"
	AppsLost              Cause = "apps-lost"
	AppsGrew              Cause = "apps-grew"
	RemovedRegionRuns     Cause = "removed-region-runs"
	RegionNotListed       Cause = "region-not-listed"
	GlobalNotListed       Cause = "global-not-listed"
	ShardFailed           Cause = "lane-failed"
	GlobalLacksRegion     Cause = "global-lacks-region"
	GlobalLacksApps       Cause = "global-lacks-apps"
	DrainOrderLost        Cause = "drain-order-lost"
	SettingLost           Cause = "region-setting-lost"
)

const orderIsLost = "This router or its global node has an earlier one that says the opposite, as after a return to a snapshot. " +
	"Routers and edges that have the later order keep it. New ones follow the earlier order, and the list of regions may show it."

var addRegion = Step{Text: "To add the region", Command: firebreak("region", "add", "{region}", "--generation", "{generation}")}

var reportRows = []Row{
	{
		Cause: NoGateway, Kind: RegionUnreported, Severity: Critical, Alert: "FirebreakRegionNotCovered", Title: "No gateway",
		Text:    []string{"No node of region {region} is a gateway (a node that answers routers), so routers find none of its machines."},
		Steps:   []Step{{Text: "Set 'gateway = true' in the configuration files of two or three nodes, and restart them."}},
		Subject: []string{"region"},
	},
	{
		Cause: ReportsRefused, Kind: Reports, Severity: Critical, Title: "Reports rejected",
		Text:        []string{"The global nodes reject the reports from region {region}: {detail}.", "An app that is new in this region cannot be found from other regions."},
		Steps:       []Step{{Text: "On the region's gateway nodes, check the configuration key 'generation', the certificate and the clock."}},
		Subject:     []string{"region"},
		FollowsHere: []Kind{Clock},
		FollowsNear: []Kind{Reseed, GlobalSilent},
	},
	{
		Cause: AppReportRefused, Kind: Reports, Severity: Warning, Title: "App report rejected",
		Text:        []string{`The global nodes reject the report about app "{app}" in region {region}: {detail}.`, "Other regions may not find the app's machines in this region."},
		Steps:       []Step{{Text: "Check that the region and the global nodes run the same version."}},
		Subject:     []string{"region", "app"},
		FollowsNear: []Kind{GlobalSilent},
	},
	{
		Cause: ReportsNotListed, Kind: Reports, Severity: Critical, Title: "Region not registered",
		Text:        []string{"The global nodes reject the reports from region {region}, because it is not in their list of regions.", "Routers cannot find the region's apps."},
		Steps:       []Step{addRegion},
		Subject:     []string{"region"},
		FollowsNear: []Kind{GlobalSilent},
	},
	{
		Cause: WithdrawalsHeld, Kind: Reports, Severity: Warning, Alert: "FirebreakWithdrawalsHeld", Title: "Withdrawals held",
		Text: []string{"Region {region} withdrew most of its apps at once, which may be a mistake.", "The mass-removal guard (the brake) is holding back the withdrawal of {count} apps."},
		Steps: []Step{
			{Text: "If the apps should run in this region, have their workers publish their machines again."},
			{Text: "If the apps are really gone", Command: firebreak("region", "release", "{region}"), Destroys: true},
		},
		Subject:     []string{"region"},
		FollowsNear: []Kind{Reseed, GlobalSilent},
	},
	{
		Cause: WithdrawalsLetThrough, Kind: Reports, Severity: Notice, Title: "Withdrawals not held",
		Text:    []string{"The guard against mass removals (the brake) is in observe mode. It allowed {count} app withdrawals from region {region} that it would otherwise have held back."},
		Steps:   []Step{{Text: "Check that these apps were meant to leave the region. This alarm clears after an hour."}},
		Subject: []string{"region"},
	},
	{
		Cause: AppsLost, Kind: Reports, Severity: Warning, Title: "Many apps withdrawn",
		Text: []string{"Within 10 minutes, region {region} withdrew {count} of the {total} apps that had been there for at least {age}."},
		Steps: []Step{
			{Text: "If the withdrawals were not intended, check the region's worker daemons."},
			{Text: "If you are emptying the region on purpose", Command: firebreak("drain", "region/{region}")},
		},
		Subject:     []string{"region"},
		FollowsNear: []Kind{Reseed},
	},
	{
		Cause: AppsGrew, Kind: Reports, Severity: Notice, Title: "Many new apps",
		Text: []string{"The number of apps in region {region} grew from {before} to {count} within 10 minutes."},
		Steps: []Step{
			{Text: "To see which workers run the new apps", Command: firebreak("query", "--region", "{region}", "SELECT worker, count(DISTINCT app) FROM fleet_current GROUP BY worker")},
		},
		Subject:     []string{"region"},
		FollowsNear: []Kind{Reseed},
	},
	{
		Cause: RemovedRegionRuns, Kind: RegionRemoved, Severity: Warning, Title: "Removed region still running",
		Text: []string{"Region {region} was removed, but its nodes are still running.", "Routers cannot find the region's apps."},
		Steps: []Step{
			{Text: "To close the region, stop its nodes."},
			{Text: "To add the region again", Command: firebreak("region", "add", "{region}")},
		},
		Subject: []string{"region"},
	},
	{
		Cause: RegionNotListed, Kind: RegionRemoved, Severity: Warning, Title: "Region not registered",
		Text:    []string{"Nodes of region {region} are running, but the region is not in the global nodes' list of regions.", "Routers cannot find the region's apps."},
		Steps:   []Step{addRegion},
		Subject: []string{"region"},
	},
	{
		Cause: GlobalNotListed, Kind: GlobalUnlisted, Severity: Warning, Title: "Global node gets no reports",
		Text:        []string{"No region has reported to this global node since it started.", "If the regions are running, the cause is that none of their nodes knows this global node's address."},
		Steps:       []Step{{Text: "Add {address} to the key 'globals' in the configuration files of region nodes and routers, and restart them one by one."}},
		FollowsHere: []Kind{Rebuild},
	},
	{
		Cause: ShardFailed, Kind: RegionUnreported, Severity: Warning, Title: "Global node cannot serve region",
		Text:        []string{"The global node cannot serve region {region}: {detail}."},
		Steps:       []Step{{Text: "Fix the cause, and restart the node."}},
		Subject:     []string{"region"},
		FollowsHere: []Kind{Disk},
	},
	{
		Cause: GlobalLacksRegion, Kind: RegionUnreported, Severity: Warning, Title: "Region missing from global node",
		Text:    []string{"The router knows region {region}, but its global node does not.", "The router keeps its last known data about the region."},
		Steps:   []Step{{Text: "If the global nodes lost their disks, add the region again", Command: addRegion.Command}},
		Subject: []string{"region"},
	},
	{
		Cause: GlobalLacksApps, Kind: RegionUnreported, Severity: Notice, Title: "Apps missing from global node",
		Text:  []string{"The router knows {count} apps that its global node does not know.", "The router keeps these apps until their region confirms that they are gone."},
		Steps: []Step{{Text: "If this persists, check that the gateways of each region can reach the global nodes."}},
	},
	{
		Cause: DrainOrderLost, Kind: OrderLost, Severity: Warning, Title: "Drain or undrain lost",
		Text:    []string{"The last order about region {region} was to {verb} it.", orderIsLost},
		Steps:   []Step{{Text: "Give the opposite order, or repeat this one", Command: firebreak("region", "{verb}", "{region}")}},
		Subject: []string{"region"},
	},
	{
		Cause: SettingLost, Kind: OrderLost, Severity: Warning, Title: "Setting of a region lost",
		Text:    []string{"The last order about region {region} set home-only to {value}.", orderIsLost},
		Steps:   []Step{{Text: "Give the opposite order, or repeat this one", Command: firebreak("region", "set", "{region}", "--home-only={value}")}},
		Subject: []string{"region"},
	},
}
