package alarm

import "slices"

// The kinds whose first row is in this file.
const (
	RegionSilent     Kind = "region-silent"     // no gateway of a region answers
	RegionUnknown    Kind = "region-unknown"    // a region has not answered since the observing process started
	RegionUnreported Kind = "region-unreported" // a region answers, but its reports do not reach the global nodes
	TablesLost       Kind = "tables-lost"       // a region has started again without the rows of its user tables
	RegionStale      Kind = "region-stale"      // a region answers, and none of its gateways can speak for it
)

// The causes that an observer finds with a whole region.
const (
	RegionDown         Cause = "region-down"
	RegionQuiet        Cause = "region-silent"
	RegionCutOff       Cause = "region-cut-off"
	RegionNoGateway    Cause = "region-no-gateway"
	RegionNotHeard     Cause = "region-not-heard"
	RegionHostsGone    Cause = "region-hosts-gone"
	RegionShutDown     Cause = "region-shut-down"
	RegionHostSilent   Cause = "region-host-silent"
	RegionReplacing    Cause = "region-replacing"
	RegionHostsAwaited Cause = "region-hosts-awaited"
	RegionLostTables   Cause = "region-lost-tables"
	RegionNeverSeen    Cause = "region-never-seen"
	RegionNotReady     Cause = "region-not-fit"
	RegionNotReporting Cause = "region-not-reporting"
)

// outageRow returns a row for a region that gives no answers. first says what the facts show.
func outageRow(cause Cause, kind Kind, title, first string, steps ...Step) Row {
	return Row{
		Cause: cause, Kind: kind, Severity: Critical, Alert: "FirebreakRegionNotCovered", Title: title, Steps: steps,
		Text: []string{first, "Apps that run only in this region: {apps}.", edgesContinue, "Not affected: {others}."},
	}
}

const edgesContinue = "Edges continue with the region's last known machines ({machines}), unless their probes find them unreachable."

// Those of the region's own edges that do not probe keep their traffic at home while it is silent.
var drainStep = Step{
	Text:    "If its machines are down too, only edges that probe them (see 'probe_machines') fail over by themselves. To move the traffic of the others, until you undrain the region",
	Command: firebreak("drain", "region/{drain}"),
}

var globalBeforeDrain = Step{Text: "A drain of region {undrainable} needs a global node, and none answers, so first start one."}

var removeStep = Step{Text: "If the region is permanently closed", Command: firebreak("leave", "region/{remove}"), Destroys: true}

// nodeKinds are the alarms of nodes that keep their region from being covered.
var nodeKinds = []Kind{Reseed, NodeSilent, Alone, NodeUnreachable, NodeDenied, Disk, SlowDisk, NodeUnready}

var regionRows = []Row{
	outageRow(RegionDown, RegionSilent, "Region down", "No node of region {region} is running: all its hosts refuse connections.",
		Step{Text: "Start the region's nodes: {nodes}."}, globalBeforeDrain, drainStep, removeStep),
	outageRow(RegionQuiet, RegionSilent, "Region not answering", "No node of region {region} answers {observer}.",
		Step{Text: "Start the region's nodes: {nodes}."}, Step{Text: "If the region's nodes are running, check the network to them."}, stalledStep, globalBeforeDrain, drainStep, removeStep),
	outageRow(RegionHostsGone, RegionSilent, "Only new hosts are running", "No host with the data of region {region} answers {observer}, and its new hosts wait for one.",
		Step{Text: "Start one of the earlier hosts: {nodes}."}, Step{Text: "If all of them are short-lived, the region starts over after ten minutes."},
		Step{Text: "If their disks are lost, and the new hosts can read their checkpoints", Command: restoreStep.Command},
		Step{Text: "If they are permanently gone", Command: firebreak("region", "start-over", "{region}"), Destroys: true}),
	outageRow(RegionCutOff, RegionSilent, "Region running but unreachable", "Region {region} reports to the global nodes, but {observer} cannot reach it.",
		Step{Text: "Check the network from {observer} to the TCP ports of the region's gateways."}, stalledStep),
	outageRow(RegionNeverSeen, RegionUnknown, "Region not seen yet", "No node of region {region} has ever answered {observer}.",
		Step{Text: "If a token has created region {unused} and no host has joined yet, run the token's join command on a host."},
		Step{Text: "If the region has hosts, start their nodes. If those are running, check the network to them."},
		Step{Text: "If the region has no hosts and you do not need it", Command: firebreak("leave", "region/{unused}"), Destroys: true}),
	{
		Cause: RegionShutDown, Kind: RegionSilent, Severity: Notice, Title: "All hosts were shut down",
		Text: []string{
			"All hosts of region {region} are short-lived, and were shut down. The next host that joins starts the region again.",
			"Apps that run only in this region: {apps}.",
		},
	},
	{
		Cause: RegionHostSilent, Kind: RegionSilent, Severity: Warning, Title: "Only host not answering",
		Text: []string{
			"The only host of region {region} is short-lived, and does not answer {observer}.", "Apps that run only in this region: {apps}.",
			edgesContinue, "Unless a host replaces it, this alarm is critical after ten minutes.",
		},
		Steps: []Step{{Text: "If the host should still be running, check its network and its node's log."}},
	},
	{
		Cause: RegionReplacing, Kind: RegionStale, Severity: Notice, Title: "Hosts are being replaced",
		Text: []string{
			"At least half of the hosts of region {region} are short-lived, and have just started or vanished.",
			"Answers about the region are marked as stale until the new hosts have caught up, or the vanished ones have expired.",
		},
	},
	{
		Cause: RegionHostsAwaited, Kind: RegionStale, Severity: Warning, Title: "New hosts lack the earlier hosts' machines",
		Text: []string{
			"Only new hosts of region {region} answer {observer}, and their machines get traffic.",
			"The earlier hosts may only be cut off, so edges keep their machines too, and answers about the region are marked as stale.",
			"That ends when the new hosts have replaced them and run all their apps, or after a day.",
		},
		Steps: []Step{
			{Text: "If the earlier hosts should still be running, check the network to them."},
			{Text: "If they are permanently gone", Command: firebreak("region", "start-over", "{region}"), Destroys: true},
		},
	},
	{
		Cause: RegionNoGateway, Kind: RegionSilent, Severity: Critical, Alert: "FirebreakRegionNotCovered", Title: "No gateway answers",
		Text:        []string{"Nodes of region {region} are running, but no gateway answers queries from {observer}.", "Edges continue with the region's last known machines."},
		Steps:       []Step{{Text: "Start a gateway, or set 'gateway = true' in the configuration file of another node."}},
		FollowsNear: slices.Concat([]Kind{RegionUnreported}, nodeKinds),
	},
	{
		Cause: RegionLostTables, Kind: TablesLost, Severity: Critical, Title: "Region started again without its tables",
		Text: []string{"The running nodes of region {region} lack the rows that your own tables had."},
		Steps: []Step{
			{Text: "If an earlier host still has its disk, start it. The new hosts then copy its rows."},
			restoreStep, startOverStep,
		},
	},
	{
		Cause: RegionNotHeard, Kind: RegionSilent, Severity: Critical, Alert: "FirebreakRegionNotCovered", Title: "No report from region",
		Text:        []string{"The global node has no current report from region {region}.", "This command did not contact the region's nodes."},
		Steps:       []Step{{Text: "To see whether the region's nodes are running, query a router", Command: firebreak("status")}},
		FollowsNear: []Kind{GlobalUnlisted},
	},
	{
		Cause: RegionNotReady, Kind: RegionStale, Severity: Critical, Alert: "FirebreakRegionNotCovered", Title: "Answers are stale",
		Text:        []string{"Region {region} answers, but none of its gateways (the nodes that answer routers) has up-to-date data, so answers about the region are marked as stale.", "Reason: {reason}."},
		FollowsNear: nodeKinds,
	},
	{
		Cause: RegionNotReporting, Kind: RegionUnreported, Severity: Critical, Alert: "FirebreakRegionNotCovered", Title: "Region running but not reporting",
		Text: []string{
			"Region {region} answers, but the global nodes have no current report from it.", "Reason: {reason}.",
			"An app that is new in this region cannot be found from other regions.",
		},
		Steps:       []Step{{Text: "Check the key 'globals' in the configuration files of the region's gateways, and the network from them to the global nodes."}},
		FollowsNear: []Kind{Reseed, GlobalSilent, RegionUnreported, Reports, Switches},
	},
}
