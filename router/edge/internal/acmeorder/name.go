package acmeorder

import (
	"slices"
	"time"
)

const (
	orderTakes = 15 * time.Second // at most, if the CA is well
	maxPause   = 6 * time.Hour
	maxAnswers = 3 // different DNS answers that count; some names change theirs all the time
)

// pauses lie between the orders of a name, by the proxy. Let's Encrypt allows five failures an hour, and
// blocks a name that fails hourly for weeks. Caddy may fail twice each time, because it tries two challenges.
var pauses = map[string][]time.Duration{
	"traefik": {time.Minute, 4 * time.Minute, 16 * time.Minute, 64 * time.Minute, 256 * time.Minute, maxPause},
	"caddy":   {time.Minute, 16 * time.Minute, 64 * time.Minute, 256 * time.Minute, maxPause},
}

type state string

const (
	waiting   state = "waiting"   // the name is not in the configuration
	ordering  state = "ordering"  // it is, but the proxy has not loaded that yet
	loaded    state = "loaded"    // it has, so the name leaves with the next change, unless it has a certificate by then
	certified state = "certified" // it stays
)

// name is what the Schedule knows of a host name.
type name struct {
	State   state     `json:"state"`
	Ordered time.Time `json:"ordered,omitzero"`
	Tries   int       `json:"tries,omitzero"`   // selects the pause
	Fresh   bool      `json:"fresh,omitzero"`   // it was not ordered yet with its present addresses
	Cut     bool      `json:"cut,omitzero"`     // a reload may have cancelled the last order; never twice in a row
	Answers []string  `json:"answers,omitzero"` // what DNS has answered so far

	nextCheck  time.Time
	lacksSince time.Time // of the first handshake that has shown no certificate, or an overdue one; otherwise zero
	failing    bool      // that has lasted for the grace
}

func (n *name) enter(s state, now time.Time) {
	n.State = s
	n.Ordered = now
}

func (n *name) order(now time.Time) {
	switch {
	case n.Fresh:
		n.Tries = min(n.Tries+1, 2)
	case !n.mayBeCut():
		n.Tries++
	}
	n.Fresh = false
	n.enter(ordering, now)
}

func (n *name) withdraw(byReload bool) {
	if n.State == loaded {
		n.State = waiting
		n.Cut = byReload && !n.Cut && time.Since(n.Ordered) < orderTakes
	}
}

// mayBeCut reports whether the last order might have succeeded, had no reload come.
func (n *name) mayBeCut() bool {
	return n.Cut && n.State == waiting && slices.ContainsFunc(n.Answers, func(answer string) bool { return answer != "" })
}

func (n *name) isDue(pauses []time.Duration, now time.Time) bool {
	passed := now.Sub(n.Ordered)
	switch {
	case n.State == loaded: // Caddy tries again by itself, first at Let's Encrypt's staging CA
		return !n.lacksSince.IsZero() && (n.Fresh || passed >= maxPause)
	case n.State != waiting:
		return false
	case n.Fresh:
		return true
	case n.mayBeCut():
		return passed >= orderTakes
	}
	return passed >= pauses[min(max(n.Tries, 1), len(pauses))-1]
}

// noteAnswer notes an answer of DNS. The first is probably the one with which the order has failed.
func (n *name) noteAnswer(answer string) {
	first := len(n.Answers) == 0
	changed := !first && answer != "" && len(n.Answers) < maxAnswers && !slices.Contains(n.Answers, answer)
	if first || changed {
		n.Answers = append(n.Answers, answer)
		n.Fresh = n.Fresh || changed
	}
}
