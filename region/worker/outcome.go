package worker

import (
	"log/slog"
	"regexp"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/region/internal/machines/redact"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

const maxPrinted = 1024 // bytes of a check's output in the log

// outcome is the result of a check, divided by who may see it.
type outcome struct {
	check.Result        // goes into the row; its Output has only words that Firebreak chose
	printed      string // what the check printed; only this host's log gets it
}

func newOutcome(status check.Status, summary, printed string) outcome {
	o := outcome{Result: check.Result{Status: status, Summary: shorten(redact.Text(summary))}}
	if status == check.Warning || status == check.Failing {
		o.Output = redact.Cause(printed)
		o.printed = printable.Clip(redact.Text(printed), maxPrinted)
	}
	return o
}

var statusOfHealth = map[Health]check.Status{Passing: check.Passing, Warning: check.Warning, Failing: check.Failing}

func sourceOutcome(m *Machine) outcome {
	return newOutcome(statusOfHealth[m.Health], m.Result, m.Output)
}

// outcomeOf returns the outcome of one of the probe's results.
func (p probe) outcomeOf(r check.Result) outcome {
	o := newOutcome(r.Status, r.Summary, r.Output)
	switch {
	case p.check.Kind == check.Command:
	case r.Status == check.Failing:
		o.Output = placed("at "+p.place(), o.Output)
	case r.Status == check.Passing:
		o.Output = r.Output // advice about a redirect, never the machine's answer
	}
	return o
}

// placed joins the place that a check has asked and the cause of its failure. Either may be empty.
func placed(place, cause string) string {
	return strings.TrimSpace(printable.Clip(place, maxResult-len(cause)-1) + " " + cause)
}

var (
	// ownOutput matches the whole sentence that the daemon writes as an output.
	ownOutput = regexp.MustCompile(`^it passes, but is not followed; [a-z', ]+$`)
	// ownPlace matches the place at the start of an output, up to its query.
	ownPlace = regexp.MustCompile(`^at ([\d.]+|\[\S+?\]):\d+(/[^ ?]*)?`)
)

// rowOutcome returns the outcome in a row. A stored row may have all that a check printed there.
func rowOutcome(status check.Status, t trait.Traits) outcome {
	place := ownPlace.FindString(t.Output)
	o := newOutcome(status, t.Result, t.Output[len(place):])
	o.Output = placed(place, o.Output)
	if o.Output == t.Output || ownOutput.MatchString(t.Output) {
		o.Output = t.Output
		o.printed = ""
	}
	return o
}

// logOutput logs what the check of an unhealthy machine has printed. Call it when the row is written,
// so that the limit on writes also limits the log.
func (e *entry) logOutput(log *slog.Logger) {
	if o := e.verdict(); o.printed != "" {
		log.Warn("a health check does not pass", "machine", e.id, "result", o.Summary, "output", o.printed)
	}
}
