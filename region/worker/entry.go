package worker

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/recheck"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// entry is a machine that the daemon manages.
type entry struct {
	id     string // as it is published
	source *sourceState
	want   *regionv1.Machine // the row that it should have; never modified, only replaced
	queued *regionv1.Machine // what want was when it was last added to the backlog; nil unless it waits there

	// The description from its source. Until there is one, an adopted entry has what its row says.
	described bool
	given     Machine
	at        place
	plain     *regionv1.Machine // given as a row, without state, health and traits
	traits    trait.Traits      // those that follow from given
	refused   string            // why it lacks some of its routes
	warning   string            // about its routes and protocols

	history
	probe     probe
	boots     int    // restarts that were seen
	waking    bool   // its row went from asleep to starting, and still is starting
	confirmed uint64 // number of the last list that had it: see host.lists

	missing bool   // its source does not list it, and the guard holds it
	kept    bool   // its source lists it with an error, so it stays as it was
	doubt   *doubt // nil unless it is unconfirmed
	overdue bool   // it has been unconfirmed for patience.SilentSource

	refusal  error     // of the node
	lost     *loss     // nil unless it was taken over or destroyed
	reserved time.Time // it was taken over, and stays until then without being listed
}

// history is what the daemon has seen of a machine's process. A machine that is only renamed keeps it.
type history struct {
	born    time.Time // when it was first listed; zero if it was adopted from a row
	arrived uint64    // number of the first list that had it at its sockets; 0 if its row had them before
	result  outcome   // of its own check, or else of its source's
	healthy bool      // it has been healthy since its last start
	ports   portState
}

// adoptedEntry returns the entry of a row that an earlier process has written.
func adoptedEntry(s *sourceState, row *regionv1.Machine, traits trait.Traits) *entry {
	status := statusOf(row.Health)
	e := &entry{
		id: row.Id, source: s, want: row, plain: row, traits: traits, overdue: traits.Unconfirmed,
		given:   Machine{ID: row.Id, App: row.App, State: stateOf(row, traits)},
		result:  rowOutcome(status, traits),
		ports:   portState{closed: traits.PortClosed},
		healthy: row.State == started || traits.Terminating || status == check.Passing || status == check.Warning,
	}
	if e.result.Summary != traits.Result || e.result.Output != traits.Output {
		e.traits.Result = e.result.Summary
		e.traits.Output = e.result.Output
		e.want = writable(row)
		e.want.Metadata = withTraits(row.Metadata, e.traits)
	}
	c := recheck.Decode(traits.Check)
	if target, ok := recheck.SocketOf(row, c.Service, false); ok && c != (check.Check{}) && row.State == started {
		e.probe = probe{check: c, target: target}
	}
	return e
}

func stateOf(row *regionv1.Machine, traits trait.Traits) State {
	switch {
	case row.State == started:
		return Started
	case row.State != stopping:
		return Starting
	case traits.Terminating:
		return Terminating
	case traits.Asleep:
		return Asleep
	}
	return Stopping
}

// describe takes what the source says of the machine. After an error the entry is unchanged. If the
// machine's process is known under another id, inherited is its history; else it is nil.
func (e *entry) describe(m *Machine, at place, inherited *history) error {
	plain, target, err := at.plainRow(e.source, e.id, m)
	if err != nil {
		return err
	}
	rebooted := e.described && m.Boot != e.given.Boot
	if rebooted {
		e.lost = nil
	}
	stops := m.State.stops()
	woke := e.given.State == Asleep && m.State != Asleep // it takes its sockets again
	resumed := e.want.GetState() == stopping && !stops   // its program may have been restarted
	moved := e.plain != nil && !sameSockets(e.plain, plain)
	if rebooted || resumed || moved {
		e.boots, e.result, e.healthy = e.boots+1, outcome{}, false
	}
	traits := at.traits(e.source, m)
	if rebooted || resumed || moved || traits.Instance != e.traits.Instance {
		e.ports = portState{}
	}
	if e.plain == nil || moved || woke {
		e.arrived = e.source.number
	}
	if inherited != nil {
		e.history = *inherited // so that a new name costs no traffic
		e.boots++              // a probe that runs has another result
	}
	e.described, e.given, e.at, e.plain = true, *m, at, plain
	e.traits = traits
	e.traits.Routes, e.refused, e.warning = routesOf(m, e.traits)
	e.refusal, e.missing, e.reserved, e.probe = nil, false, time.Time{}, probe{}
	if e.source.Shared && m.State == Terminating && m.Health == Passing {
		e.healthy = true // replicas must agree, and a new one has not seen it start
	}
	switch {
	case m.State == Stopping || m.State == Asleep || stops && !e.healthy: // its checks may fail now, which is no news
	case m.Check != check.Check{}:
		e.probe = probe{m.Check, target, e.boots}
	case m.AwaitedService != "":
		target, _ := recheck.SocketOf(plain, m.AwaitedService, false) // without a socket, the check fails
		e.probe = probe{check.Check{Kind: check.TCP}, target, e.boots}
	case m.Health != Pending:
		e.setResult(sourceOutcome(m))
		e.healthy = e.healthy || m.Health == Unchecked
	case !e.healthy && e.result.Status == 0:
		e.result.Summary = sourceOutcome(m).Summary // says what it waits for
	}
	e.rebuild()
	return nil
}

// setResult takes a result, unless only its output is new.
func (e *entry) setResult(r outcome) {
	if r.Status != e.result.Status || r.Summary != e.result.Summary {
		e.result = r
	}
}

// checked takes a result of the entry's probe.
func (e *entry) checked(r check.Result) {
	e.setResult(e.probe.outcomeOf(r))
	e.rebuild()
}

// verdict returns the result of the machine's own check, or that of its source if that is worse.
func (e *entry) verdict() outcome {
	if e.probe != (probe{}) && e.result.Status != 0 && statusOfHealth[e.given.Health] > e.result.Status {
		return sourceOutcome(&e.given)
	}
	return e.result
}

// rebuild computes the row of an entry.
func (e *entry) rebuild() {
	verdict := e.verdict()
	if passes := verdict.Status == check.Passing || verdict.Status == check.Warning; passes && !e.isUnconfirmed() {
		e.healthy = true
	}
	if e.healthy && e.given.AwaitedService != "" { // its only check is over
		e.probe = probe{}
		e.result = outcome{}
		verdict = outcome{}
	}
	row := writable(e.plain)
	switch state := e.given.State; {
	case state.stops() || e.lost != nil:
		row.State = stopping
	case state == Started || state == Running && e.healthy:
		row.State = started
	default:
		row.State = starting
	}
	row.Health = healthOf(verdict.Status)
	traits := e.traits
	traits.Result, traits.Output = verdict.Summary, verdict.Output
	traits.Unconfirmed = e.overdue
	traits.Asleep = e.given.State == Asleep && e.lost == nil
	traits.Terminating = e.given.State == Terminating && e.lost == nil && e.healthy && verdict.Status != check.Failing
	e.ports.note(verdict.Result)
	traits.SetPortClosed(e.ports.closed && row.State == started)
	row.Metadata = withTraits(row.Metadata, traits)
	e.want = row
}

// withTraits returns metadata with traits. If that is too large, it leaves out what only helps.
func withTraits(metadata string, traits trait.Traits) string {
	out, err := trait.Set(metadata, traits)
	if len(out) > fleet.MaxMetadata {
		traits.Check, traits.Output = "", ""
		out, err = trait.Set(metadata, traits)
	}
	if err != nil {
		return metadata // the key is the user's, and only the result is lost
	}
	return out
}

// barred returns why the machine is not published, or nil.
func (e *entry) barred() error {
	if e.isOver() {
		return e.lost
	}
	return e.refusal
}

// isOver reports whether the machine has lost a hand-over, and nothing is left to do but end its row.
func (e *entry) isOver() bool { return e.lost != nil && (e.lost.stopped || e.source.Stop == nil) }
