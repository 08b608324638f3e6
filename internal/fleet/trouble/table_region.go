package trouble

import "slices"

// The kinds whose first row is in this file.
const (
	RegionSilent     Kind = "region-silent"     // no gateway of a region answers
	RegionUnknown    Kind = "region-unknown"    // a region has not answered since the observing process started
	RegionUnreported Kind = "region-unreported" // a region answers, but its reports do not reach the global nodes
	RegionStale      Kind = "region-stale"      // a region answers, and none of its gateways can speak for it
)

// The causes that an observer finds with a whole region.
const (
	RegionDown         Cause = "region-down"
	RegionQuiet        Cause = "region-silent"
	RegionCutOff       Cause = "region-cut-off"
	RegionNoGateway    Cause = "region-no-gateway"
	RegionNotHeard     Cause = "region-not-heard"
	RegionNeverSeen    Cause = "region-never-seen"
	RegionNotFit       Cause = "region-not-fit"
	RegionNotReporting Cause = "region-not-reporting"
)

// outageRow returns a row for a region that gives no answers. first says what the facts show.
func outageRow(cause Cause, kind Kind, title, first string, steps ...Step) Row {
	return Row{
		Cause: cause, Kind: kind, Severity: Critical, Alert: "FirebreakRegionNotCovered", Title: title, Steps: steps,
		Text: []string{first, "Apps that run only there: {apps}.", "Edges go on with the machines last known there ({machines}).", "Not affected: {others}."},
	}
}

var removeStep = Step{Text: "If the region is closed for good", Command: firebreak("region", "remove", "{remove}"), Destroys: true}

// nodeKinds are the troubles of nodes that keep their region from being covered.
var nodeKinds = []Kind{Reseed, NodeSilent, Alone, NodeUnreachable, NodeDenied, Disk, SlowDisk, NodeUnready}

var regionRows = []Row{
	outageRow(RegionDown, RegionSilent, "Does not run", "The hosts of region {region} refuse connections to all its nodes.",
		Step{Text: "Start its nodes: {nodes}."}, removeStep),
	outageRow(RegionQuiet, RegionSilent, "Does not answer", "No node of region {region} answers {observer}.",
		Step{Text: "Start its nodes: {nodes}."}, Step{Text: "If its nodes run, check the network to them."}, removeStep),
	outageRow(RegionCutOff, RegionSilent, "Runs, but cannot be reached", "Region {region} reports to the global nodes, but {observer} cannot reach it.",
		Step{Text: "Check the network from {observer} to the TCP ports of the region's gateways."}),
	outageRow(RegionNeverSeen, RegionUnknown, "Not seen yet", "No node of region {region} has ever answered {observer}.",
		Step{Text: "Start its nodes. If they run, check the network to them."}),
	{
		Cause: RegionNoGateway, Kind: RegionSilent, Severity: Critical, Alert: "FirebreakRegionNotCovered", Title: "No gateway answers",
		Text:        []string{"Nodes of region {region} run, but no gateway answers the queries of {observer}.", "Edges go on with its last known machines."},
		Steps:       []Step{{Text: "Start a gateway, or set gateway = true for another node."}},
		FollowsNear: slices.Concat([]Kind{RegionUnreported}, nodeKinds),
	},
	{
		Cause: RegionNotHeard, Kind: RegionSilent, Severity: Critical, Alert: "FirebreakRegionNotCovered", Title: "Does not report",
		Text:        []string{"The global node has no current report of region {region}.", "The region's nodes were not asked."},
		Steps:       []Step{{Text: "Ask a router, which knows whether they run", Command: firebreak("status")}},
		FollowsNear: []Kind{GlobalUnlisted},
	},
	{
		Cause: RegionNotFit, Kind: RegionStale, Severity: Critical, Alert: "FirebreakRegionNotCovered", Title: "Answers are stale",
		Text:        []string{"Region {region} answers, but no gateway can speak for it, so answers about it are marked as stale.", "The gateway's reason: {reason}."},
		FollowsNear: nodeKinds,
	},
	{
		Cause: RegionNotReporting, Kind: RegionUnreported, Severity: Critical, Alert: "FirebreakRegionNotCovered", Title: "Runs, but does not report",
		Text: []string{
			"Region {region} answers, but the global nodes have no current report of it.", "Their reason: {reason}.",
			"An app that comes there is not found from other regions.",
		},
		Steps:       []Step{{Text: "Check globals in the configuration of its gateways, and the network from them to the global nodes."}},
		FollowsNear: []Kind{Reseed, GlobalSilent, RegionUnreported, Reports, Switches},
	},
}
