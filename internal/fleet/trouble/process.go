package trouble

import "slices"

// Process is the status of one process of the fleet, as far as it is known.
type Process struct {
	Role   string // region, global, router or edge
	Region string // empty for global nodes and routers
	Name   string // or the address, if the name is unknown

	Answers         bool
	Error           string // why it does not answer; empty if it was not asked
	SilentMS        int64  // time since its last answer; zero if unknown
	Denied          bool   // it runs, but refuses requests of this caller
	Ready           bool
	NotReadyReason  string // why it is not ready; empty if it is, or if the reason is unknown
	Alarms          Alarms // its alarms about itself
	CertificateEnds int64  // expiry of its certificate in Unix milliseconds; zero if unknown
	FollowsGlobal   bool   // router: a global node confirms its list of regions
	NodeFlag        string // flag with which a command addresses it: " --node ADDRESS"; empty if commands need none

	Members []Member // other nodes of its cluster, as it sees them
	Regions []Region // regions, as it sees them
}

// Member is another node as seen by a process.
type Member struct {
	Node, State     string
	AgeMS           int64 // time in this state; zero if unknown
	CertificateEnds int64 // expiry of its certificate in Unix milliseconds; zero if unknown
}

// Region is the state of a region as seen by a process.
type Region struct {
	Name       string
	Covered    bool
	NeverHeard bool  // it has not answered since the observing process started
	AgeMS      int64 // time since it was last covered; zero if unknown
	Detail     string

	// What an outage of the region affects, as far as it is known.
	OnlyApps        int    // number of apps that run in no other region; zero if unknown
	LastMachines    uint64 // last known number of machines
	Nodes           []string
	ReportsToGlobal bool // it still reports to the global nodes, though it does not answer this process
}

// NodePath returns a process's name as the flag --node takes it.
func NodePath(region, name string) string {
	if region == "" {
		return name
	}
	return region + "/" + name
}

// Missing is a process that does not answer, or that other members report as missing.
type Missing struct {
	Role, Region, Name string
	State              string // as other members report it; empty if none does
	ageMS, ends        int64
	err                string // why it did not answer; empty if it was not asked
	denied             bool   // it runs, but refuses requests of this caller
}

// MissingMembers returns the nodes that other members report as not alive and that are not
// in all themselves.
func MissingMembers(all []Process) []Missing {
	var out []Missing
	for _, p := range all {
		for _, m := range p.Members {
			known := func(o Process) bool { return o.Role == p.Role && o.Region == p.Region && o.Name == m.Node }
			told := func(o Missing) bool { return o.Role == p.Role && o.Region == p.Region && o.Name == m.Node }
			if m.State != "alive" && m.State != "suspected" && !slices.ContainsFunc(all, known) && !slices.ContainsFunc(out, told) {
				out = append(out, Missing{Role: p.Role, Region: p.Region, Name: m.Node, State: m.State, ageMS: m.AgeMS, ends: m.CertificateEnds})
			}
		}
	}
	return out
}
