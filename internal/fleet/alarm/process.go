package alarm

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// Fleet is the roster, and all that one observer knows of it at one time.
type Fleet struct {
	Now       time.Time
	Observer  Process // a router, which is also among the processes, or a command
	Starved   bool    // the observer has hardly run, so its timeouts prove nothing
	Processes []Process
	Regions   []Region
	Requests  []requestcount.App // at all edges
}

// The roles of processes.
const (
	RoleRegion  = "region"
	RoleGlobal  = "global"
	RoleRouter  = "router"
	RoleEdge    = "edge"
	RoleCommand = "command" // only as an observer
)

// Process is one process of the roster.
type Process struct {
	Role            string // empty if only its address is known
	Region          string // of region nodes
	Name            string // its address, if the name is unknown
	Address         string // host:port of its gRPC, or of an edge's metrics; empty if unknown
	Socket          bool   // Address is the path of a unix socket
	Gateway         bool
	ShortLived      bool   // an edge that leaves the roster by itself
	Router          string // that an edge followed last
	Home            string // of an edge; empty if it has none, or if that is unknown
	CertificateEnds int64  // Unix milliseconds; zero if unknown
	Joined          bool   // its certificate is from the fleet's issuer
	LockedOut       bool   // the global nodes list its certificate as revoked
	Unstarted       bool   // it has joined, and nobody has had a sign of life from it

	// Its own report. If it does not answer, this is its last one.
	Answers bool          // directly, or through a peer or router
	Quiet   time.Duration // since its last answer, or else since it entered the roster
	Report  Report

	// The reports of others about it.
	Peers    string        // its state according to its cluster, or Alive for a router that follows a global node; empty if unknown
	PeersAge time.Duration // time in that state; zero if unknown
	Check    Check         // of an edge that answers
	RunsAt   []string      // of a router or a joined edge: the IP address of each running process with its name
	Reach    Reach         // the observer's last attempt at Address
	Error    string        // why that attempt failed
	Reached  bool          // an attempt has succeeded once, so no firewall is meant to prevent it
}

// Report is what a process says of itself.
type Report struct {
	Ready      bool
	Because    string // why it is not ready; may be empty
	Newcomer   bool   // a short-lived region node that publishes, but has met no node with its region's data
	Version    string
	Alarms     Findings         // with those that its facts show
	Facts      *clusterv1.Facts // nil before its first answer, and for an edge whose router has left them out
	ClockAhead time.Duration    // how far its clock is ahead of the observer's, at least; negative if it is behind
	NoGlobal   bool             // a router: no global node confirms its list of regions

	HomeFallback string // an edge: why it takes its home's machines from a router; empty if it does not

	Spills []Spill // of an edge
}

// Check is what an edge's router knows of the edge's check.
type Check struct {
	BrokenFor time.Duration // for how long it has hung, or has failed each time; zero until that is an alarm
	Failure   string        // its error; empty if it hangs
}

// States of a node according to its cluster. In all others it has announced its stop.
const (
	Alive     = "alive"
	Suspected = "suspected"
	Dead      = "dead"
	Expired   = "expired" // a short-lived host that has stopped, or was silent for ExpireAfter
)

// How long a short-lived host may be silent.
const (
	ExpireAfter = time.Minute      // then it raises no alarm, and its region is ready without it
	RetireAfter = 10 * time.Minute // then it causes no spill
	EvictAfter  = 24 * time.Hour   // then its rows are deleted
)

// Reach is the outcome of an attempt to reach a process at its address.
type Reach string

// The outcomes.
const (
	NotTried Reach = ""
	Answered Reach = "answered"
	Closed   Reach = "closed"    // its host refuses connections to the port
	NoAnswer Reach = "no-answer" // no connection or no answer in time, or another process answers there
	Stalled  Reach = "stalled"   // the connection has opened, and the TLS handshake has timed out
	Denied   Reach = "denied"    // one side refuses the other's certificate, or the request
	Revoked  Reach = "revoked"   // it runs with a revoked certificate, and counts as gone
)

// Failed reports whether an attempt was made, and failed.
func (r Reach) Failed() bool { return r != NotTried && r != Answered }

// Path returns the name of a process as a place.
func (p Process) Path() string { return NodePath(p.Region, p.Name) }

// IsReady reports whether a process answers, says that it is ready, and has no broken check.
func (p Process) IsReady() bool { return p.Answers && p.Report.Ready && p.Check.BrokenFor == 0 }

// Heard reports whether other processes take it for alive.
func (p Process) Heard() bool { return p.Peers == Alive || p.Peers == Suspected }

// WaitsForRows reports whether a node has joined with an empty disk, and had found no peer with rows when
// it last answered.
func (p Process) WaitsForRows() bool {
	return p.Joined && !p.Report.Newcomer && slices.ContainsFunc(p.Report.Alarms, func(a Finding) bool { return a.Cause == EmptyDiskAlone })
}

// Reachable reports whether the observer should reach the process at its address. A firewall
// may keep it from region nodes that are no gateways.
func (p Process) Reachable() bool { return p.Role != RoleRegion || p.Gateway || p.Reached }

// Region is one region of the roster.
type Region struct {
	Name string

	// As the observer finds it.
	Asked   bool          // the observer asks its gateways
	Answers bool          // one of them answers
	Stale   string        // why that gateway cannot speak for the region; empty if it can
	Known   bool          // one of its nodes has ever answered
	Quiet   time.Duration // since one did, or else since the region entered the roster

	LostTables bool // it has started again without the rows of its user tables
	Expired    bool // all its hosts are short-lived, and have expired
	ShutDown   bool // the last of those has stopped in an orderly way
	Size       int  // its live nodes, when a ready one last listed them; zero if unknown

	// As the global nodes find it.
	Reports   Reporting
	ReportAge time.Duration // since its last report; zero if unknown
	Detail    string        // why its reports do not count; may be empty

	// The size of an outage.
	OnlyApps int    // apps that run in no other region
	Machines uint64 // as last known

	// For the warnings about its apps.
	ShortApps      []ShortApp
	MoreShortApps  int      // beyond MaxShortApps
	Drained        bool     // proxies avoid it on purpose
	DrainedWorkers []string // by an operator
}

// Reporting says whether a region's reports reach the global nodes.
type Reporting int

// The values of Reporting.
const (
	ReportsUnknown Reporting = iota // no global node tells the observer
	ReportsArrive
	ReportsMissing
)
