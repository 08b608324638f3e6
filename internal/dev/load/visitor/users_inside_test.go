package visitor

import (
	"errors"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

func TestWhatExcusesAFailureDoesNotExcuseTheWrongApp(t *testing.T) {
	sent := time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)
	const took = 2 * excusable
	refused := errors.New("status 500")
	for name, c := range map[string]struct {
		over, stalled, lostEdge bool
		failure                 Counts // of a failure of the right app
	}{
		"no excuse":            {failure: Counts{Requests: 1, Errors: 1}},
		"the app is over":      {over: true},
		"this process stalled": {stalled: true, failure: Counts{Requests: 1, Excused: 1}},
		"the edge is lost":     {lostEdge: true, failure: Counts{Requests: 1, Errors: 1, LostEdge: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			count := func(answered fleet.App, err error) *Tally {
				found := map[fleet.App][]fleet.Region{}
				if !c.over {
					found["web"] = []fleet.Region{"iad"}
				}
				u := users{UsersConfig: UsersConfig{
					Tally: NewTally(nil), Pulse: &Pulse{},
					Found: func(time.Time) map[fleet.App][]fleet.Region { return found },
				}}
				if c.stalled {
					u.Pulse.note(gap{sent, sent.Add(took)})
				}
				u.count(judge.Result{
					Route: &judge.Route{App: "web"}, Sent: sent, Took: took, Machine: judge.Machine{App: answered}, Err: err,
				}, c.lostEdge)
				return u.Tally
			}
			passed := count("web", refused)
			if got := passed.Report().Counts; got != c.failure || !passed.Check(false).OK {
				t.Errorf("a failure of the right app counts as %+v, want %+v and a check that passes", got, c.failure)
			}
			for _, err := range []error{nil, refused} {
				tally := count("api", err)
				if got, want := tally.Report().Counts, (Counts{Requests: 1, Errors: 1, WrongApp: 1}); got != want {
					t.Errorf("the wrong app with the error %v counts as %+v, want %+v", err, got, want)
				}
				if check := tally.Check(true); check.OK {
					t.Errorf("the check passes after faults: %s", check.Detail)
				}
			}
		})
	}
}
