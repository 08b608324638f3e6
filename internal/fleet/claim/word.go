package claim

import "slices"

// State is the state of a machine as its worker published it. Zero is a state that this
// version does not know.
type State uint8

// The states.
const (
	Starting State = iota + 1
	Started
	Stopping
	Ended // the worker's claim is over; the row stays until every live node has received it
)

var states = []string{"unknown", "starting", "started", "stopping", "ended"}

// String returns the state as rows spell it.
func (s State) String() string { return word(states, int(s)) }

// ParseState parses the state of a row; unknown words give the zero State. "moved", which
// a stored row may have for a machine that serves until its new copy does, counts as
// started.
func ParseState(s string) State {
	if s == "moved" {
		return Started
	}
	return State(parse(states, s))
}

// EndReason is the reason why a claim ended. Zero is no reason.
type EndReason uint8

// The reasons.
const (
	Withdrawn EndReason = iota + 1
	Destroyed           // destroyed by the platform: the id cannot start again for a day, or for longer while a worker claims it
	Failed              // the machine never reached the state started
	Moved               // another copy runs and hid this one
	Yielded             // found only in stored rows
)

var endReasons = []string{"", "withdrawn", "destroyed", "failed", "moved", "yielded"}

// String returns the reason as rows spell it, empty for none.
func (w EndReason) String() string { return word(endReasons, int(w)) }

// ParseEndReason parses the reason in a row; unknown words give the zero EndReason.
func ParseEndReason(s string) EndReason { return EndReason(parse(endReasons, s)) }

// Health is the result of a machine's health checks. Zero is unknown, which does not stop
// traffic.
type Health uint8

// The outcomes.
const (
	Passing Health = iota + 1
	Warning
	Failing
)

var healths = []string{"unknown", "passing", "warning", "failing"}

// String returns the health as rows spell it.
func (h Health) String() string { return word(healths, int(h)) }

// ParseHealth parses the health in a row; unknown words give the zero Health.
func ParseHealth(s string) Health { return Health(parse(healths, s)) }

func word(words []string, i int) string {
	if i >= len(words) {
		return words[0]
	}
	return words[i]
}

func parse(words []string, s string) int { return max(slices.Index(words, s), 0) }
