package worker

import (
	"cmp"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// entry is a machine that the daemon manages.
type entry struct {
	id     string // as it is published
	source *sourceState
	born   time.Time         // when it was first listed; zero if it was adopted from a row
	want   *regionv1.Machine // the row that it should have; never modified, only replaced

	// The description from its source. An adopted entry has only given.ID and given.App until then.
	described bool
	given     Machine
	at        place
	plain     *regionv1.Machine // given as a row, without state, health and traits

	probe   probe
	boots   int          // restarts that were seen
	result  check.Result // of its own check, or of its source's
	healthy bool         // it has been healthy since its last start

	refusal  error      // of the node
	port     *portCheck // nil unless only its port is checked, because its source does not describe it
	missing  bool       // the guard holds it; then port is set
	lost     *loss      // nil unless it was taken over or destroyed
	reserved time.Time  // it was taken over, and stays until then without being listed
}

// adoptedEntry returns the entry of a row that an earlier process has written.
func adoptedEntry(s *sourceState, row *regionv1.Machine, traits trait.Traits) *entry {
	status := statusOf(row.Health)
	return &entry{
		id: row.Id, source: s, want: row, plain: row, given: Machine{ID: row.Id, App: cmp.Or(traits.Name, row.App)},
		result:  check.Result{Status: status, Summary: traits.Result, Output: traits.Output},
		healthy: row.State == started || status == check.Passing || status == check.Warning,
	}
}

// describe takes what the source says of the machine. After an error the entry is unchanged.
func (e *entry) describe(m *Machine, at place) error {
	plain, target, err := at.plainRow(e.source, e.id, m)
	if err != nil {
		return err
	}
	rebooted := e.described && m.Boot != e.given.Boot
	if rebooted {
		e.lost = nil
	}
	resumed := e.want.GetState() == stopping && m.State != Stopping // its program may have been restarted
	if rebooted || resumed || e.plain != nil && !sameSockets(e.plain, plain) {
		e.boots, e.result, e.healthy = e.boots+1, check.Result{}, false
	}
	e.described, e.given, e.at, e.plain = true, *m, at, plain
	e.refusal, e.port, e.missing, e.reserved, e.probe = nil, nil, false, time.Time{}, probe{}
	switch {
	case m.State == Stopping: // its checks may fail now, which is no news
	case m.Check != check.Check{}:
		e.probe = probe{m.Check, target, e.boots}
	case m.Health != Pending:
		e.setResult(check.Result{Status: statusOfHealth[m.Health], Summary: m.Result, Output: m.Output})
	case !e.healthy && e.result.Status == 0:
		e.result.Summary = shorten(m.Result) // says what it waits for
	}
	e.rebuild()
	return nil
}

var statusOfHealth = map[Health]check.Status{Passing: check.Passing, Warning: check.Warning, Failing: check.Failing}

// setResult takes a result, unless only its output is new.
func (e *entry) setResult(r check.Result) {
	r.Summary, r.Output = shorten(r.Summary), shorten(r.Output)
	if r.Status != e.result.Status || r.Summary != e.result.Summary {
		e.result = r
	}
	e.healthy = e.healthy || r.Status != check.Failing
}

// lastResult returns the result from which the entry's probe goes on.
func (e *entry) lastResult() check.Result {
	if e.port != nil {
		return check.Result{}
	}
	return e.result
}

// checked takes a result of the entry's probe.
func (e *entry) checked(r check.Result, now time.Time) {
	if e.port != nil {
		e.want = e.port.checked(r, now)
		return
	}
	if r.Status == check.Failing && e.probe.check.Kind != check.Command {
		r.Output = strings.TrimSpace("at " + e.probe.place() + " " + r.Output)
	}
	e.setResult(r)
	e.rebuild()
}

// rebuild computes the row of an entry that is described.
func (e *entry) rebuild() {
	row := writable(e.plain)
	switch state := e.given.State; {
	case state == Stopping || e.lost != nil:
		row.State = stopping
	case state == Started || state == Running && e.healthy:
		row.State = started
	default:
		row.State = starting
	}
	row.Health = healthOf(e.result.Status)
	traits := givenTraits(e.source, &e.given)
	traits.Result, traits.Output = e.result.Summary, e.result.Output
	if metadata, err := trait.Set(row.Metadata, traits); err == nil { // else the key is the user's, and only the result is lost
		row.Metadata = metadata
	}
	e.want = row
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
