package worker

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/nodetest"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// Only failed checks are written while the loop merges a list and queues its changes.
func BenchmarkQueue60000Changes(b *testing.B) {
	h := newHost([]Source{{Name: "test", Trusted: true}})
	h.setRows(nil, true)
	for release := 0; b.Loop(); release++ {
		b.StopTimer()
		var list []Machine
		for i := range 60_000 {
			list = append(list, Machine{
				ID: fmt.Sprint("m", i), App: fmt.Sprint("app-", i%2000),
				Addresses: []string{fmt.Sprintf("10.%d.%d.%d", release%256, i>>8, i&0xff)}, Services: []Service{{Port: 80}},
			})
		}
		for _, e := range h.entries {
			h.published(e, time.Now())
		}
		h.clearBacklog()
		b.StartTimer()
		h.sourceListed("test", list, 0)
		h.advance(time.Now())
		h.queue(h.toPublish(time.Now()))
	}
}

func TestAFailedCheckIsWrittenDuringALongMerge(t *testing.T) {
	n := nodetest.New()
	l := newLoop(Config{Sources: []Source{{Name: "test"}}, Logger: slog.New(slog.DiscardHandler)}, nil, nil)
	l.node = node{n}
	l.results = make(chan result, 1)
	l.host.setRows(nil, true)
	list := []Machine{machineWithCheck("checked")}
	l.host.sourceListed("test", list, 0)
	if err := l.write(t.Context(), l.host.advance(time.Now())); err != nil {
		t.Fatal(err)
	}

	for i := range 3 * mergeStep {
		list = append(list, Machine{ID: fmt.Sprint("m", i), App: "web"})
	}
	e := l.host.entries["checked"]
	l.results <- result{e, e.probe, check.Result{Status: check.Failing}}
	described := 0
	l.host.meanwhile = func() {
		if n.Rows()["checked"].GetHealth() != failing {
			described = len(l.host.entries)
		}
		l.writeFailures(t.Context())
	}
	l.host.sourceListed("test", list, 0)
	l.host.advance(time.Now())
	if n.Rows()["checked"].GetHealth() != failing || described > mergeStep {
		t.Errorf("the failure has waited for %d machines, and the node has %v", described, n.Rows()["checked"])
	}
}

func TestAResultBetweenTwoPartsLeavesAReplacementAheadOfTheEnd(t *testing.T) {
	h := newHost([]Source{{Name: "test", Trusted: true}})
	h.setRows(nil, true)
	for _, id := range []string{"old", "new"} {
		for _, e := range h.entries {
			h.published(e, time.Now())
		}
		h.clearBacklog()
		h.sourceListed("test", []Machine{machineWithCheck(id)}, 0)
		h.advance(time.Now())
		h.queue(h.toPublish(time.Now()))
	}
	h.entries["new"].checked(check.Result{Status: check.Passing})
	if publish, withdraw := h.nextPart(batchMachines); len(publish) != 1 || len(withdraw) != 1 {
		t.Errorf("the part publishes %d machines and withdraws %v, want one of each", len(publish), withdraw)
	}
}

func machineWithCheck(id string) Machine {
	return Machine{ID: id, App: "web", State: Started, Addresses: []string{"10.0.0.1"}, Services: []Service{{Port: 80}}, Check: check.Check{Kind: check.TCP}}
}
