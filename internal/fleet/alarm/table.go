package alarm

import "slices"

// Kind identifies a kind of alarm or finding by a short, stable name. Alert rules, tests
// and this package match kinds, never texts.
type Kind string

// Other is any finding without a kind of its own.
const Other Kind = "alarm"

// isKnown reports whether the table has a kind. Kinds are metric labels, so others are not accepted
// from a process.
func (k Kind) isKnown() bool {
	return slices.ContainsFunc(table, func(r Row) bool { return r.Kind == k })
}

// Cause names one row of the table. A kind has one or more causes.
type Cause string

// Severity says how soon a person has to act.
type Severity string

// The severities, the worst first. People read them as [Severity.Word] says.
const (
	Critical Severity = "critical" // traffic or data is hurt now
	Warning  Severity = "warning"  // the fleet works, and the next fault hurts more
	Notice   Severity = "notice"   // it can wait until the morning
)

var severities = []Severity{Critical, Warning, Notice}

// Row describes one cause. Its texts and commands have arguments, written as {name}. A
// sentence or step is left out if one of its arguments is empty, and so is a flag of a command.
type Row struct {
	Cause    Cause
	Kind     Kind
	Severity Severity
	Alert    string   // the Prometheus alert that fires for it; empty means FirebreakNeedsAttention
	Title    string   // a few words, without arguments; the places follow it
	About    string   // follows the title in place of the places; it may use {apps}, {region}, {route} and {where}
	Text     []string // sentences: what is wrong, and what that hurts
	Steps    []Step   // the remedy; steps that destroy something come last
	Subject  []string // arguments that tell two alarms of this cause at one place apart
	Becomes  Cause    // what it turns into when it gets worse; both have one ID

	// An alarm of this cause follows from one of these kinds, if there is one.
	FollowsHere []Kind // at the same process
	FollowsNear []Kind // in the same region, or among the global nodes
}

// Step is one step of a remedy.
type Step struct {
	Text     string   `json:"text"`               // a sentence; without its full stop if a command follows
	Command  []string `json:"command,omitempty"`  // its words, beginning with "firebreak"
	Host     string   `json:"host,omitempty"`     // run it on the host of this process; empty for anywhere
	Destroys bool     `json:"destroys,omitempty"` // it cannot be undone
}

// firebreak returns the words of a command.
func firebreak(words ...string) []string { return append([]string{"firebreak"}, words...) }

// table is constant after initialization.
var table = slices.Concat(contactRows, edgeRows, regionRows, hostRows, refusedRows, duplicateRows, findingRows)

// Table returns the rows of all alarms.
func Table() []Row { return slices.Clone(table) }

func rowOf(cause Cause) (Row, bool) {
	r, ok := rows[cause]
	return r, ok
}

var rows = func() map[Cause]Row {
	out := map[Cause]Row{}
	for _, r := range slices.Concat(table, warningRows) {
		out[r.Cause] = r
	}
	return out
}()
