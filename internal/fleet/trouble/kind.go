package trouble

import (
	"slices"
	"strings"
)

// Kind identifies a kind of trouble or alarm by a short, stable name. Alert rules, tests
// and this package match kinds, never texts.
type Kind string

// The kinds. Describe a new one in docs/reference/troubles.md too.
const (
	RegionSilent     Kind = "region-silent"     // no gateway of a region answers
	RegionUnknown    Kind = "region-unknown"    // a region has not answered since the observing process started
	RegionUnreported Kind = "region-unreported" // a region answers, but its reports do not reach the global nodes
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

// knownKinds are all kinds of this version. They are metric labels, so kinds that other
// processes send are accepted only if they are in this list.
var knownKinds = []Kind{
	RegionSilent, RegionUnknown, RegionUnreported, RegionRemoved, GlobalSilent, GlobalUnlisted, NodeSilent, RouterStarved, NodeDenied, NodeUnready,
	NodeMissed, Alone, Certificate, BadCertificate, Disk, SlowDisk, Restarts, Flapping, NodeUnreachable, EdgeSilent, Copies, Clock, Schema, Withheld,
	Switches, Apps, List, Ended, Contested, Machines, Reseed, Reports, TooManyApps, Held, Template, XDS, Other,
}

// harmlessCommands destroy nothing. They run as printed, on the host that the text names or
// with FIREBREAK_ROUTER set.
var harmlessCommands = []string{
	"status", "explain", "where", "events", "machine get", "machine list", "region add", "region list", "schema status", "withheld list", "canary list", "canary deny", "tls renew --help",
}

// Commands returns the harmless commands in a text, ready to run.
func Commands(text string) (out []string) {
	for {
		_, rest, found := strings.Cut(text, "firebreak ")
		if !found {
			return out
		}
		text = rest
		one := arguments(rest)
		isHarmless := func(verb string) bool { return one == verb || strings.HasPrefix(one, verb+" ") }
		if slices.ContainsFunc(harmlessCommands, isHarmless) && !slices.Contains(out, "firebreak "+one) {
			out = append(out, "firebreak "+one)
		}
	}
}

// arguments returns the command at the start of text, without the rest of the sentence.
// Arguments with spaces are in quotes.
func arguments(text string) string {
	var words []string
	for text != "" {
		word, rest, _ := strings.Cut(text, " ")
		if strings.HasPrefix(word, "'") {
			if end := strings.Index(text[1:], "'"); end >= 0 {
				word, rest = text[:end+2], strings.TrimPrefix(text[end+2:], " ")
			}
		}
		if slices.Contains([]string{"says", "has", "and", "or", "names", "shows"}, word) || strings.HasPrefix(word, "(") {
			break
		}
		bare := strings.TrimRight(word, ".,;:)")
		if !strings.HasPrefix(word, "'") {
			bare = strings.TrimSuffix(bare, "'") // the whole command stands in quotes
		}
		if words = append(words, bare); bare != word {
			break
		}
		text = rest
	}
	return strings.Join(words, " ")
}
