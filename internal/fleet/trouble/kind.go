package trouble

import "slices"

// Kind identifies a kind of trouble or alarm by a short, stable name. Alert rules, tests
// and this package match kinds, never texts.
type Kind string

// The kinds.
const (
	RegionSilent     Kind = "region-silent"     // no gateway of a region answers
	RegionUnknown    Kind = "region-unknown"    // a region has not answered since the observing process started
	RegionUnreported Kind = "region-unreported" // a region answers, but its reports do not reach the global nodes
	RegionStale      Kind = "region-stale"      // a region answers, and none of its gateways can speak for it
	RegionRemoved    Kind = "region-removed"    // nodes of a region that was removed still run
	GlobalSilent     Kind = "global-silent"     // no global node answers
	GlobalUnlisted   Kind = "global-unlisted"   // no region reports to a global node: none has it in its configuration
	NodeSilent       Kind = "node-silent"       // a process does not answer
	RouterStarved    Kind = "router-starved"    // a router has hardly run, so it cannot tell which processes answer
	NodeDenied       Kind = "node-denied"       // a process runs, but refuses the caller's requests
	NodeUnready      Kind = "node-unready"      // a process runs, but is not ready
	NodeMissed       Kind = "node-missed"       // a node may lack rows of a node that is silent
	Alone            Kind = "alone"             // a node has no connection to any other node of its cluster
	Certificate      Kind = "certificate"       // a certificate has ended, or ends soon
	BadCertificate   Kind = "bad-certificate"   // new certificate files cannot be used
	Disk             Kind = "disk"              // the database's disk or write-ahead log has a problem
	SlowDisk         Kind = "disk-slow"         // an fsync takes seconds
	Restarts         Kind = "restarts"          // a process keeps crashing
	Flapping         Kind = "flapping"          // a node dies and returns again and again
	NodeUnreachable  Kind = "node-unreachable"  // a process runs, and cannot be reached at its address
	EdgeSilent       Kind = "edge-silent"       // an edge follows no router
	Copies           Kind = "copies"            // checkpoints fail, or are not stored off the host
	Clock            Kind = "clock"             // the clocks of hosts differ
	Schema           Kind = "schema"            // schema files are not applied
	Withheld         Kind = "withheld"          // records are received but not shown
	Switches         Kind = "switches"          // a switch of the control file is on, or the file is invalid
	Apps             Kind = "apps-unroutable"   // no machine of an app gets traffic
	List             Kind = "list-refused"      // a worker's list of machines was refused
	Ended            Kind = "machines-ended"    // many machines of a worker ended at once
	Contested        Kind = "contested"         // several workers run one machine
	Machines         Kind = "machines"          // an operator has to decide about a machine
	Reseed           Kind = "reseed"            // a region was restored from another database
	Reports          Kind = "reports"           // reports of a region are held or refused by the global nodes
	TooManyApps      Kind = "too-many-apps"     // clients that watch all apps do not get all
	Held             Kind = "held"              // an app's changes have waited for a canary for over 15 s
	Template         Kind = "template"          // an edge cannot write a template's file, or the proxy does not take it
	XDS              Kind = "xds"               // a proxy refuses what an edge sends by xDS, or gets no clusters
	Other            Kind = "alarm"             // any alarm without a kind of its own, and all alarms of older nodes
)

// isKnown reports whether the table has a kind. Kinds are metric labels, so others are not accepted
// from a process.
func (k Kind) isKnown() bool {
	return slices.ContainsFunc(table, func(r Row) bool { return r.Kind == k })
}
