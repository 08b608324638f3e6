package rehearsal

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/propagation"
)

func TestEachBrokenPromiseFailsARoll(t *testing.T) {
	good := Result{Requests: Requests{Sent: 9}, Answers: Answers{Calls: 9, Partial: 1, OldestSeconds: 15}, Rows: Rows{Live: 9}}
	if err := (devfleet.Result{Checks: good.Checks()}).Err(); err != nil {
		t.Fatal(err)
	}
	for name, spoil := range map[string]func(*Result){
		"a failed request":   func(r *Result) { r.Requests.Failed = 1 },
		"a wrong machine":    func(r *Result) { r.Requests.WrongMachine = 1 },
		"no request":         func(r *Result) { r.Requests.Sent = 0 },
		"a failed query":     func(r *Result) { r.Answers.Failed = 1 },
		"an old answer":      func(r *Result) { r.Answers.OldestSeconds = 15.1 },
		"no query":           func(r *Result) { r.Answers.Calls = 0 },
		"a lost row":         func(r *Result) { r.Rows.Lost = 1 },
		"a row that is back": func(r *Result) { r.Rows.Returned = 1 },
		"no row":             func(r *Result) { r.Rows.Live = 0 },
		"an unknown message": func(r *Result) { r.Unknown = 1 },
	} {
		r := good
		if spoil(&r); (devfleet.Result{Checks: r.Checks()}).Err() == nil {
			t.Errorf("a roll with %s passed", name)
		}
	}
}

func TestCatalogsMustGetEveryMachineInTime(t *testing.T) {
	for _, c := range []struct {
		propagation.Summary
		ok bool
	}{
		{propagation.Summary{Count: 5, Max: new(15000.0)}, true},
		{propagation.Summary{Count: 5, Max: new(15001.0)}, false},
		{propagation.Summary{Count: 5, Max: new(1.0), Unseen: 1}, false},
		{propagation.Summary{}, false},
	} {
		if got := CheckCatalogs(c.Summary); got.OK != c.ok {
			t.Errorf("%+v", got)
		}
	}
}
