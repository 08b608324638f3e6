package alarm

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
	NodeLockedOut  Cause = "locked-out"
	HostVanished   Cause = "vanished"
	NeverStarted   Cause = "never-started"
	NodeMute       Cause = "mute"
	NodesDown      Cause = "several-down"
	GlobalDown     Cause = "global-down"
	NodeNotReached Cause = "unreachable"
	NodeStalls     Cause = "large-packets-lost"
	NodeRefuses    Cause = "refused"
	NodeIsolated   Cause = "isolated"
	NodeCutOff     Cause = "cut-off"
	NodeFlaps      Cause = "flaps"
	NotReady       Cause = "not-ready"
	NoGlobal       Cause = "no-global"
	EdgeGone       Cause = "edge-gone"
	EdgeRevoked    Cause = "edge-revoked"
	ProxyGone      Cause = "proxy-gone"
	ClockApart     Cause = "clock-apart"
	ClockRejects   Cause = "clock-rejects"
	CallerExpires  Cause = "caller-expires"
	NoRoster       Cause = "no-roster"
	Starved        Cause = "starved"
)

// mayKeepTraffic replaces the sentence about backups while no gateway of a region answers.
const mayKeepTraffic = "Routers cannot learn from {silent} which of its nodes are down, so their machines may go on getting traffic, unless edges probe them."

// downText says what the loss of a process hurts. Of the arguments worker, global and router, one has the
// name of the process. A worker also has backup or silent, depending on whether its region answers.
var downText = []string{
	"The machines of worker {backup} get traffic only if no other machine is available.",
	"Routers cannot learn from {silent} that worker {worker} is down, so its machines may go on getting traffic, unless edges probe them.",
	"Global node {global} neither receives reports from regions nor serves routers.",
	"Edges that used router {router} switch to another router, if they know one.",
}

// Sentences about an edge or proxy that has lost its router.
const (
	stillFollowsHome = "If it is running, it still gets the changes of its home {home} from that region's nodes."
	homeIsSilentToo  = "No node of {silent_home} answers either, so the fault may be in the network to that region."
)

// LowerMTU is the remedy for a link that drops large packets.
const LowerMTU = "lower the MTU on the hosts at both ends of the link, as with 'ip link set INTERFACE mtu 1280', and in their network settings"

// stalledStep is for a process of which nobody knows whether it runs.
var stalledStep = Step{Text: "Connections to {stalled} open, and then time out. Unless the process hangs, small packets pass and large ones do not: " + LowerMTU + "."}

var leaveStep = Step{Text: "If the process is permanently gone", Command: firebreak("leave", "{member}", "--node", "{node?}"), Destroys: true}

var takeOutSteps = []Step{
	{Text: leaveStep.Text, Command: firebreak("leave", "{leave}", "--node", "{node?}"), Destroys: true},
	{Text: "If the host and its machines are permanently gone", Command: firebreak("leave", "{leave_worker}", "--allow-shrink", "--node", "{node?}"), Destroys: true},
	{Text: "To replace {member} with a new host, create the new host's join token with --replace.", Destroys: true},
	{Text: "If its host is permanently gone", Command: firebreak("leave", "{evict}", "--no-revoke", "--node", "{node?}", "--socket", "{socket?}"), Destroys: true},
	{Text: "If this global node never joined the other global nodes", Command: firebreak("leave", "global/{unlisted}", "--no-revoke"), Destroys: true},
	{Text: "If the process is permanently gone, remove {configured} from the configuration of {observer}."},
	{Text: "If the process is permanently gone", Command: firebreak("leave", "router/{forget}", "--no-revoke"), Destroys: true},
}

func downRow(cause Cause, title, first, remedy string, more ...Step) Row {
	return Row{
		Cause: cause, Kind: NodeSilent, Severity: Warning, Alert: "FirebreakNodeDown", Title: title,
		Text: slices.Concat([]string{first}, downText), Steps: slices.Concat([]Step{{Text: remedy}}, more, takeOutSteps),
		FollowsHere: []Kind{Certificate, Restarts, Flapping}, FollowsNear: []Kind{Reseed},
	}
}

const clockIsApart = "The host's clock is {gap} {direction} the rest of the fleet."

var correctClock = []Step{
	{Text: "Only {tied} of the hosts have the other time, so first compare the output of 'date' with a clock that you trust."},
	{Text: "Correct the host's clock."},
}

// gossipFollows are the alarms that keep a node from its peers.
var gossipFollows = []Kind{Certificate, Switches, Flapping}

var contactRows = []Row{
	downRow(NodeStopped, "Process stopped", "The process was shut down and has not been started again.", "Start the process. If it does not start, check its log."),
	downRow(NodeDown, "Process not running", "The process is not running: its host refuses connections to {address}.", "Start the process. If it does not start, check its log."),
	downRow(NodeQuiet, "Process not answering", "The process does not answer {observer}: it has exited, is hung, or is cut off from the network.",
		"Check its host and network, and start the process if it is down.", stalledStep,
		Step{Text: "If the router at {context} has a new address, correct your context. On its own host, the join command without a token does that."}),
	downRow(NodeRevoked, "Revoked process still running", "The process at {address} has a revoked certificate, so it is rejected by every process that joined the fleet with a token.",
		"Stop the process. To keep its host in the fleet, join the host again with a new token."),
	downRow(NodeLockedOut, "Process revoked", "The process does not answer, and its certificate was revoked.",
		"Starting it does not help, because the fleet refuses that certificate.", rejoinSteps...),
	{
		Cause: HostVanished, Kind: NodeSilent, Severity: Notice, Title: "Short-lived host not answering",
		Text:        []string{"The host's node does not answer.", "Its machines in {answering} get traffic only if no other machine is available.", mayKeepTraffic, "This alarm clears when the host expires, usually after a minute."},
		Steps:       []Step{{Text: "If the host should still be running, check its network and its node's log."}},
		FollowsHere: []Kind{Certificate, Restarts, Flapping}, FollowsNear: []Kind{Reseed},
	},
	{
		Cause: NeverStarted, Kind: NodeSilent, Severity: Warning, Title: "Joined but never started",
		Text:  []string{"The host has joined the fleet, but its process has not contacted any other process."},
		Steps: []Step{{Text: "Start the process. If it does not start, check its log."}, leaveStep},
	},
	{
		Cause: NodeMute, Kind: NodeSilent, Severity: Warning, Title: "No status from process",
		Text:  []string{"The process is in contact with other processes, but does not answer {observer}, so its health is unknown."},
		Steps: []Step{{Text: "Check the load on its host and disk, and read its log."}},
	},
	{
		Cause: NodesDown, Kind: NodeSilent, Severity: Warning, Alert: "FirebreakNodeDown", Title: "Several nodes down",
		Text: []string{
			"{down} of {all} nodes are {state}.", "Their machines in {answering} get traffic only if no other machine is available.",
			"In {stale}, no gateway (a node that answers routers) has up-to-date data, so answers about the region are marked as stale.",
			mayKeepTraffic, "Not affected: {others}.",
		},
		Steps: []Step{
			{Text: "Start the nodes. If they are running, check the network between their hosts."},
			globalBeforeDrain,
			{Text: "If their machines are down too, move the region's traffic to other regions, until you undrain it", Command: drainStep.Command},
		},
		FollowsNear: []Kind{Reseed},
	},
	{
		Cause: GlobalDown, Kind: GlobalSilent, Severity: Critical, Alert: "FirebreakDirectoryOld", Title: "No global node answers",
		Text: []string{
			"No global node answers {observer}.", "Routers and edges continue with their last known data.",
			"An app that is new in a region cannot be found from other regions, and all answers are marked as incomplete.",
		},
		Steps: []Step{
			{Text: "Start a global node. If the global nodes are running, check the network from {observer} to them."},
			{Text: "If all their hosts are lost, run 'init' with --authority on a new host (docs/runbooks/global-gone.md)."},
		},
	},
	{
		Cause: NodeNotReached, Kind: NodeUnreachable, Severity: Warning, Alert: "FirebreakNodeUnreachable", Title: "Running but unreachable",
		Text:        []string{"The process is running, but {observer} cannot reach it at {address}.", "Last error: {error}."},
		Steps:       []Step{{Text: "Open the process's TCP port in the firewall. If the host has a new address, run the join command there with --address, or correct each 'advertise' key of a configuration that you wrote."}},
		FollowsHere: []Kind{Certificate, Flapping},
	},
	{
		Cause: NodeStalls, Kind: NodeUnreachable, Severity: Warning, Alert: "FirebreakNodeUnreachable", Title: "Large packets are lost",
		Text: []string{
			"The process is running, and {observer} can connect to {address}, but the TLS handshake times out.",
			"So small packets pass and large ones do not, and large requests and answers of apps hang on that link too.",
		},
		Steps:       []Step{{Text: "To let them pass, " + LowerMTU + "."}, {Text: "If that does not help, check the load on the process's host."}},
		FollowsHere: []Kind{Certificate, Flapping},
	},
	{
		Cause: NodeRefuses, Kind: NodeDenied, Severity: Warning, Title: "Running but access denied",
		Text:        []string{"The process is running, but requests from {observer} are denied: {error}."},
		Steps:       []Step{{Text: "Check the certificates and clocks on both hosts."}, {Text: "If {own} was revoked, ask an operator for a new one."}},
		FollowsHere: []Kind{Certificate, Clock},
	},
	{
		Cause: NodeIsolated, Kind: Alone, Severity: Warning, Alert: "FirebreakNodeAlone", Title: "Running but isolated",
		Text:        []string{"The node is running, but has no contact with any peer, so it neither receives nor sends changes."},
		Steps:       []Step{{Text: "Check that UDP traffic passes in both directions between its peers and {gossip}."}},
		FollowsHere: gossipFollows, FollowsNear: []Kind{Reseed, Switches},
	},
	{
		Cause: NodeCutOff, Kind: Alone, Severity: Warning, Alert: "FirebreakNodeAlone", Title: "Running but declared dead",
		Text:        []string{"The node is running, but other nodes of its cluster have declared it dead."},
		Steps:       []Step{{Text: "Check that UDP traffic passes between all hosts of its cluster."}},
		FollowsHere: gossipFollows, FollowsNear: []Kind{Reseed, Switches},
	},
	{
		Cause: NodeFlaps, Kind: Flapping, Severity: Warning, Alert: "FirebreakNodeFlapping", Title: "Node flapping",
		Text:        []string{"The node lost contact with its peers {count} times in ten minutes. Each time, its machines became the last choice for traffic."},
		Steps:       []Step{{Text: "If the node is down now, start it."}, {Text: "Check its host for overload, and its network for packet loss."}},
		FollowsHere: []Kind{Restarts},
	},
	{
		Cause: NotReady, Kind: NodeUnready, Severity: Warning, Alert: "FirebreakNodeCannotSpeakForItsRegion", Title: "Not ready",
		Text:        []string{"The process is running, but is not ready.", "Reason: {reason}."},
		FollowsHere: []Kind{Alone, Disk, SlowDisk, Withheld, Schema, Certificate, Template, XDS, GlobalSilent},
		FollowsNear: []Kind{Reseed, NodeSilent, Alone},
	},
	{
		Cause: NoGlobal, Kind: GlobalSilent, Severity: Critical, Alert: "FirebreakDirectoryOld", Title: "Router has no global node",
		Text:        []string{"The router cannot check its list of regions with any global node.", "Until a global node confirms the list, all answers are marked as incomplete, and apps that are new in a region are not found."},
		Steps:       []Step{{Text: "Check the key 'globals' in the router's configuration file, and the network to those nodes."}},
		FollowsHere: []Kind{Certificate, Switches},
	},
	{
		Cause: EdgeGone, Kind: EdgeSilent, Severity: Critical, Alert: "FirebreakEdgeDown", Title: "Edge disconnected",
		Text: []string{
			"The edge is not connected to any router: it has exited, is hung, or is cut off from the network.",
			"Its proxy misses the changes that come through routers.", stillFollowsHome, homeIsSilentToo,
		},
		Steps: []Step{
			{Text: "Start the edge, or the Go proxy of this name. If it is running, its log says why it cannot reach a router."},
			leaveStep,
			{Text: "If the process is permanently gone", Command: firebreak("leave", "edge/{edge}", "--no-revoke"), Destroys: true},
		},
		FollowsHere: []Kind{Certificate, Restarts},
	},
	{
		Cause: EdgeRevoked, Kind: EdgeSilent, Severity: Critical, Alert: "FirebreakEdgeDown", Title: "Edge revoked",
		Text: []string{
			"The edge's certificate was revoked, so routers and nodes reject it.",
			"If its proxy is running, it keeps its last machines and misses every change, so the next deploy fails its requests.",
		},
		Steps: []Step{
			{
				Text:    "To keep {permanent} in the fleet, create a token, and run the printed command on its host",
				Command: firebreak("token", "create", "--role", "edge", "--region", "{home?}", "--node", "{node?}"),
			},
			{Text: "To keep {short_lived} in the fleet, run the join command on its host again, with a token for short-lived edges."},
			leaveStep,
			{Text: leaveStep.Text, Command: firebreak("edge", "forget", "{edge}"), Destroys: true},
		},
	},
	{
		Cause: ProxyGone, Kind: EdgeSilent, Severity: Warning, Title: "Proxy disconnected unexpectedly",
		Text: []string{
			"The proxy has crashed, is hung, or is cut off from the network.", stillFollowsHome, homeIsSilentToo,
			"The proxy is registered as short-lived, so this alarm clears ten minutes after the proxy was last seen.",
		},
		Steps:       []Step{leaveStep, {Text: "To stop expecting this proxy, and clear the alarm now", Command: firebreak("leave", "edge/{edge}", "--no-revoke"), Destroys: true}},
		FollowsHere: []Kind{Certificate, Restarts},
	},
	{
		Cause: ClockApart, Kind: Clock, Severity: Warning, Title: "Wrong clock",
		Text:  []string{clockIsApart, "Times in answers are wrong, and valid certificates may be rejected."},
		Steps: correctClock,
	},
	{
		Cause: ClockRejects, Kind: Clock, Severity: Critical, Title: "Wrong clock", Becomes: ClockApart,
		Text:  []string{clockIsApart, "So the host takes valid certificates for expired or not yet valid, and rejects new connections."},
		Steps: correctClock,
	},
	{
		Cause: CallerExpires, Kind: Certificate, Severity: Notice, Alert: "FirebreakCertificateEnds", Title: "Client certificate expires",
		Text:  []string{"A client used this certificate in the last hour, and it {verb} on {date}.", "All processes reject an expired certificate."},
		Steps: []Step{{Text: "Renew the certificate on the host that has the CA key. To see how", Command: firebreak("tls", "renew", "--help")}},
	},
	{
		Cause: NoRoster, Kind: Other, Severity: Warning, Title: "No fleet status from router",
		Text:  []string{"The router is running, but did not return the fleet's status: {error}.", "Edges and routers that are down may be missing from this output."},
		Steps: []Step{{Text: "Try again with a longer --timeout, or use another router."}},
	},
	{
		Cause: Starved, Kind: RouterStarved, Severity: Warning, Title: "Router starved of CPU",
		Text:  []string{"The router gets almost no CPU time, so it cannot tell which other processes answer.", "Edges continue with their last known machines."},
		Steps: []Step{{Text: "Reduce the load on the router's host."}},
	},
}
