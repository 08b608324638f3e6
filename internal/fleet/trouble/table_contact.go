package trouble

import "slices"

// The kinds whose first row is in this file.
const (
	GlobalSilent    Kind = "global-silent"    // no global node answers
	NodeSilent      Kind = "node-silent"      // a process does not answer
	RouterStarved   Kind = "router-starved"   // a router has hardly run, so it cannot tell which processes answer
	NodeDenied      Kind = "node-denied"      // a process runs, but refuses the caller's requests
	NodeUnready     Kind = "node-unready"     // a process runs, but is not ready
	Alone           Kind = "alone"            // a node has no connection to any other node of its cluster
	Certificate     Kind = "certificate"      // a certificate has ended, or ends soon
	Flapping        Kind = "flapping"         // a node dies and returns again and again
	NodeUnreachable Kind = "node-unreachable" // a process runs, and cannot be reached at its address
	EdgeSilent      Kind = "edge-silent"      // an edge follows no router
	Clock           Kind = "clock"            // the clocks of hosts differ
)

// The causes that an observer finds with a process.
const (
	NodeStopped    Cause = "stopped"
	NodeDown       Cause = "down"
	NodeQuiet      Cause = "silent"
	NodeRevoked    Cause = "revoked"
	NodeMute       Cause = "mute"
	NodesDown      Cause = "several-down"
	GlobalDown     Cause = "global-down"
	NodeNotReached Cause = "unreachable"
	NodeRefuses    Cause = "refused"
	NodeIsolated   Cause = "isolated"
	NodeCutOff     Cause = "cut-off"
	NodeFlaps      Cause = "flaps"
	NotReady       Cause = "not-ready"
	NoGlobal       Cause = "no-global"
	EdgeGone       Cause = "edge-gone"
	ProxyGone      Cause = "proxy-gone"
	ClockApart     Cause = "clock-apart"
	CallerExpires  Cause = "caller-expires"
	NoRoster       Cause = "no-roster"
	Starved        Cause = "starved"
)

// downText says what the loss of a process hurts. Of the arguments worker, global, router and edge,
// one has the name of the process.
var downText = []string{
	"The machines of worker {worker} get traffic only where no other can.",
	"Global node {global} takes no reports and serves no router.",
	"Edges of router {router} go on with the other routers that they know.",
}

var leaveStep = Step{Text: "If it is gone for good", Command: firebreak("leave", "{member}", "--node", "{node?}"), Destroys: true}

var takeOutSteps = []Step{
	leaveStep,
	{Text: "If its host is gone for good", Command: firebreak("worker", "evict", "{evict}", "--node", "{node?}", "--socket", "{socket?}"), Destroys: true},
	{Text: "If the other global nodes have never known it", Command: firebreak("global", "forget", "{unlisted}"), Destroys: true},
	{Text: "If it is gone for good, remove {configured} from the configuration of {observer}."},
	{Text: "If it is gone for good", Command: firebreak("router", "forget", "{forget}"), Destroys: true},
}

func downRow(cause Cause, title, first, remedy string) Row {
	return Row{
		Cause: cause, Kind: NodeSilent, Severity: Warning, Alert: "FirebreakNodeDown", Title: title,
		Text: slices.Concat([]string{first}, downText), Steps: slices.Concat([]Step{{Text: remedy}}, takeOutSteps),
		FollowsHere: []Kind{Certificate, Restarts, Flapping}, FollowsNear: []Kind{Reseed},
	}
}

// gossipFollows are the troubles that keep a node from its peers.
var gossipFollows = []Kind{Certificate, Switches, Flapping}

var contactRows = []Row{
	downRow(NodeStopped, "Stopped", "It was stopped, and has not started again.", "Start it. If it does not start, its log says why."),
	downRow(NodeDown, "Does not run", "Its host refuses connections to {address}.", "Start it. If it does not start, its log says why."),
	downRow(NodeQuiet, "Does not answer", "It gives {observer} no sign of life: it has ended, hangs or is cut off.", "Check its host and its network, and start it."),
	downRow(NodeRevoked, "Revoked, and still runs", "It runs at {address} with a revoked certificate, so every process that has joined refuses it.",
		"Stop it. To keep its host in the fleet, let it join again with a new token."),
	{
		Cause: NodeMute, Kind: NodeSilent, Severity: Warning, Title: "Gives no status",
		Text:  []string{"Other processes hear it, but it does not answer {observer}, so its health is unknown."},
		Steps: []Step{{Text: "Check the load of its host and disk, and read its log."}},
	},
	{
		Cause: NodesDown, Kind: NodeSilent, Severity: Warning, Alert: "FirebreakNodeDown", Title: "Several nodes are missing",
		Text: []string{
			"{down} of {all} nodes are {state}.", "Their machines in {region} get traffic only where no other can.",
			"No gateway can speak for {stale}, so answers about it are marked as stale.",
		},
		Steps:       []Step{{Text: "Start them. If they run, check the network between their hosts."}},
		FollowsNear: []Kind{Reseed},
	},
	{
		Cause: GlobalDown, Kind: GlobalSilent, Severity: Critical, Alert: "FirebreakDirectoryOld", Title: "No global node answers",
		Text: []string{
			"No global node answers {observer}.", "Routers and edges go on with what they know.",
			"An app that comes to a region is not found from other regions, and no answer is complete.",
		},
		Steps: []Step{{Text: "Start one. If they run, check the network from {observer} to them."}},
	},
	{
		Cause: NodeNotReached, Kind: NodeUnreachable, Severity: Warning, Alert: "FirebreakNodeUnreachable", Title: "Runs, but cannot be reached",
		Text:        []string{"It runs, but {observer} cannot reach it at {address}.", "The attempt ends with: {error}."},
		Steps:       []Step{{Text: "Open that TCP port. If the host has a new address, correct the grpc addresses in the configuration."}},
		FollowsHere: []Kind{Certificate, Flapping},
	},
	{
		Cause: NodeRefuses, Kind: NodeDenied, Severity: Warning, Title: "Runs, but may not be asked",
		Text:        []string{"It runs, but {observer} may not ask it: {error}."},
		Steps:       []Step{{Text: "Check the certificates and the clocks of both sides."}},
		FollowsHere: []Kind{Certificate, Clock},
	},
	{
		Cause: NodeIsolated, Kind: Alone, Severity: Warning, Alert: "FirebreakNodeAlone", Title: "Runs, but hears no peer",
		Text:        []string{"It runs, but hears no peer, so it neither gets nor spreads changes."},
		Steps:       []Step{{Text: "Check that UDP gets from its peers to {gossip}, and back."}},
		FollowsHere: gossipFollows, FollowsNear: []Kind{Reseed, Switches},
	},
	{
		Cause: NodeCutOff, Kind: Alone, Severity: Warning, Alert: "FirebreakNodeAlone", Title: "Runs, but its peers miss it",
		Text:        []string{"It runs, but other nodes of its cluster take it for dead."},
		Steps:       []Step{{Text: "Check that UDP gets through between all hosts of its cluster."}},
		FollowsHere: gossipFollows, FollowsNear: []Kind{Reseed, Switches},
	},
	{
		Cause: NodeFlaps, Kind: Flapping, Severity: Warning, Alert: "FirebreakNodeFlapping", Title: "Keeps losing its peers",
		Text:        []string{"It lost its peers {count} times in ten minutes, and each time its machines moved to the end of every list."},
		Steps:       []Step{{Text: "Check the load of its host, and the network to it for lost packets."}},
		FollowsHere: []Kind{Restarts},
	},
	{
		Cause: NotReady, Kind: NodeUnready, Severity: Warning, Alert: "FirebreakNodeCannotSpeakForItsRegion", Title: "Not ready",
		Text:        []string{"It runs, but is not ready.", "Its reason: {reason}."},
		FollowsHere: []Kind{Alone, Disk, SlowDisk, Withheld, Schema, Certificate, Template, XDS, GlobalSilent},
		FollowsNear: []Kind{Reseed, NodeSilent, Alone},
	},
	{
		Cause: NoGlobal, Kind: GlobalSilent, Severity: Critical, Alert: "FirebreakDirectoryOld", Title: "Follows no global node",
		Text:        []string{"No global node confirms the router's list of regions.", "Until one does, no answer is complete, and new apps are not found in other regions."},
		Steps:       []Step{{Text: "Check globals in its configuration, and the network to those nodes."}},
		FollowsHere: []Kind{Certificate, Switches},
	},
	{
		Cause: EdgeGone, Kind: EdgeSilent, Severity: Critical, Alert: "FirebreakEdgeDown", Title: "Edge follows no router",
		Text: []string{"The edge has ended, hangs or is cut off.", "Its proxy routes by an old map, and finds no new app or machine."},
		Steps: []Step{
			{Text: "Start it. If it runs, its log says why it reaches no router."},
			leaveStep,
			{Text: "If it is gone for good", Command: firebreak("edge", "forget", "{edge}"), Destroys: true},
		},
		FollowsHere: []Kind{Certificate, Restarts},
	},
	{
		Cause: ProxyGone, Kind: EdgeSilent, Severity: Warning, Title: "Proxy left without a goodbye",
		Text:        []string{"The proxy has crashed, hangs or is cut off.", "It is short-lived, so it leaves the roster ten minutes after it was last seen."},
		Steps:       []Step{leaveStep, {Text: "To take it out now", Command: firebreak("edge", "forget", "{edge}"), Destroys: true}},
		FollowsHere: []Kind{Certificate, Restarts},
	},
	{
		Cause: ClockApart, Kind: Clock, Severity: Warning, Title: "Wrong clock",
		Text:  []string{"Its clock is {gap} {direction} those of the fleet.", "Times in answers are wrong, and valid certificates may be refused."},
		Steps: []Step{{Text: "Set the clock of its host."}},
	},
	{
		Cause: CallerExpires, Kind: Certificate, Severity: Notice, Alert: "FirebreakCertificateEnds", Title: "Certificate of a caller expires",
		Text:  []string{"This certificate has called the fleet in the last hour, and {verb} on {date}.", "From then on every process refuses it."},
		Steps: []Step{{Text: "Renew it on the host that has the authority. To see how", Command: firebreak("tls", "renew", "--help")}},
	},
	{
		Cause: NoRoster, Kind: Other, Severity: Warning, Title: "Router gives no roster",
		Text:  []string{"The router runs, but did not describe the fleet: {error}.", "So edges and routers that are down may be missing from this answer."},
		Steps: []Step{{Text: "Try again with a longer --timeout, or ask another router."}},
	},
	{
		Cause: Starved, Kind: RouterStarved, Severity: Warning, Title: "Too little processor time",
		Text:  []string{"The router has hardly run, so it cannot tell which other processes answer.", "Edges go on with the machines that they know."},
		Steps: []Step{{Text: "Reduce the load of its host."}},
	},
}
