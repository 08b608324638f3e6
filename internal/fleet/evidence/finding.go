package evidence

import "slices"

// Verdict says which traffic a machine gets.
type Verdict uint8

// The verdicts, the best first.
const (
	Serves     Verdict = iota
	Reserve            // it is a backup while at least half of its region's machines are better
	Backup             // it is a backup, and does not count towards its region's capacity
	LastResort         // it counts as failing
	Kept               // a proxy that has it keeps it, and no other gets it
	Gone               // it gets no traffic
)

// Finding is one row of the rule. A higher finding never has a better verdict.
type Finding uint8

// The findings.
const (
	None        Finding = iota
	Silent              // its source, daemon or node cannot report a failed check for now
	Down                // its node is dead
	Expired             // its short-lived host is not expected back
	Refused             // its port refuses probes; it serves again once the port opens
	Unreachable         // its host does not answer probes
	Restored            // its row is from a checkpoint
	Dead                // another program may have its address; only its worker can end this
)

type row struct {
	name    string // files and reports store it
	verdict Verdict
	text    string
}

var rows = [...]row{
	None:        {"", Serves, ""},
	Silent:      {"silent", Reserve, "its source has not confirmed it for a minute"},
	Down:        {"down", Backup, "its node does not answer"},
	Expired:     {"expired", LastResort, "its host has expired"},
	Refused:     {"refused", LastResort, "its port refuses the edge"},
	Unreachable: {"unreachable", LastResort, "the edge cannot reach its host"},
	Restored:    {"restored", Kept, "it is restored from a checkpoint, and its daemon has not listed it since"},
	Dead:        {"dead", Gone, "the edge has seen its address dead, and its worker has not confirmed it since"},
}

// The reasons for a machine whose node cannot write, or is revoked.
const (
	WhyUnwritable = "its node cannot write"
	WhyRevoked    = "its host is revoked"
)

// Reason describes the finding of some evidence for operators, and names its cause where the finding has several.
func Reason(e Evidence) string {
	found := Judge(e)
	switch {
	case e.Node == NodeRevoked:
		return WhyRevoked
	case e.BootOver:
		return "its host has rebooted or is shutting down"
	case found == Dead && e.Taken:
		return "another machine has its address and port"
	case found == Silent && e.Node == NodeRestarting:
		return "its node is restarting"
	case found == Silent && e.Node == NodeUnwritable:
		return WhyUnwritable
	}
	return found.String()
}

// Verdict returns what the finding means for the machine's traffic.
func (f Finding) Verdict() Verdict { return rows[f].verdict }

// String returns the finding as a reason for operators, such as "its node does not answer".
func (f Finding) String() string { return rows[f].text }

// Name returns the finding as files and reports store it, such as "down".
func (f Finding) Name() string { return rows[f].name }

// Named returns the finding that has a name, or None.
func Named(name string) Finding {
	if name == "vanished" { // a stored file may have this name
		return Dead
	}
	return Finding(max(slices.IndexFunc(rows[:], func(r row) bool { return r.name == name }), 0))
}
