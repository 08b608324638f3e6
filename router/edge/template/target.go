package template

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/listing"
)

const waitAlarmAfter = 10 * time.Second // of waiting for answers

// target is one template with its file, and what is reported about them.
type target struct {
	// Set by newJob, then constant.
	Spec
	cfg     Config
	metrics fileMetrics

	finding      atomic.Pointer[alarm.Finding] // nil for none
	wasCurrent   atomic.Bool                   // the file has been up to date once
	editUndoneAt atomic.Pointer[time.Time]     // of the last undone edit; nil for none

	// Owned by the job.
	inputs           *inputs
	fromFile, toFile listing.File // the template and the file at the last look
	taken            uint64       // hash of the file's text when it was last up to date; zero before that
	printed          []byte       // the last text for Stdout
	hints            []string     // of the last text; they are logged
	err              error        // of the last update
	refused          error        // names the machines that the files of this proxy lack; nil for none
	partProblem      error        // of an app, a route, a certificate or a settings file; nil for none
	errSince         time.Time    // when the updates began to fail
}

// render returns the change that the file needs, or nil. It prints a text for Stdout itself.
func (t *target) render(ctx context.Context, seen *snapshot) (*change, error) {
	text, err := t.inputs.render(ctx, t.From, seen)
	if err != nil {
		// A text that waits for its reload was checked with files that may now be restored.
		err = errors.Join(err, recoverFile(t.Spec))
		t.toFile = listing.Stat(t.To)
		return nil, err
	}
	for _, hint := range t.inputs.last.hints {
		if !slices.Contains(t.hints, hint) {
			t.cfg.Logger.Warn("template may have a mistake", "from", t.From, "because", hint)
		}
	}
	t.hints = t.inputs.last.hints
	if t.To == Stdout {
		return nil, t.print(text)
	}
	c, err := newChange(t.Spec, text)
	if orders := t.inputs.orders.Load(); err == nil && orders != nil && c.needed() && orders.Withdraw(ctx) {
		return t.render(ctx, seen)
	}
	if err != nil || c.needed() {
		return c, err
	}
	t.setCurrent(text, false)
	return nil, nil
}

func (t *target) print(text []byte) error {
	differs := t.printed == nil || !bytes.Equal(t.printed, text)
	if differs {
		t.printed = append([]byte{}, text...)
		if _, err := t.cfg.Stdout.Write(text); err != nil {
			return err
		}
	}
	t.setCurrent(text, differs)
	return nil
}

// setCurrent records that the proxy has a text.
func (t *target) setCurrent(text []byte, written bool) {
	t.taken = xxh3.Hash(text)
	t.wasCurrent.Store(true)
	if orders := t.inputs.orders.Load(); orders != nil {
		orders.Written()
	}
	if !written {
		t.metrics.unchanged.Inc()
		return
	}
	wakeup.Send(t.cfg.Reloaded)
	t.metrics.written.Inc()
	t.cfg.Logger.Debug("template written", "to", t.To)
}

// edited reports whether somebody has changed the template or the file since the last look.
func (t *target) edited() bool {
	from, to := listing.Stat(t.From), listing.Stat(t.To)
	edited := from != t.fromFile || to != t.toFile
	t.fromFile, t.toFile = from, to
	return edited
}

func (t *target) setErr(err error, now time.Time) {
	if t.err == nil {
		t.errSince = now
	}
	if t.err = err; err != nil && !waits(err) {
		t.metrics.failed.Inc()
	}
	t.updateAlarm(now)
}

// updateAlarm raises or ends the alarm, and logs a change of it.
func (t *target) updateAlarm(now time.Time) {
	cause, err := t.problem(now)
	if err == nil {
		if t.err == nil && t.finding.Swap(nil) != nil {
			t.metrics.failing.Set(0)
			t.cfg.Logger.Info("template works again", "from", t.From, "to", t.To)
		}
		return
	}
	file := t.To
	if file == Stdout {
		file = "its output"
	}
	a := alarm.NewFinding(cause, alarm.Args{"template": t.From, "file": file, "detail": err.Error()})
	t.metrics.failing.Set(1)
	if before := t.finding.Swap(&a); before == nil || alarm.WithoutDigits(before.Text) != alarm.WithoutDigits(a.Text) {
		t.cfg.Logger.Error("template cannot keep its output file fully up to date", "from", t.From, "to", t.To, "err", a.Text)
	}
}

// problem returns what needs a person, or a nil error. Waiting for answers counts only if it
// lasts.
func (t *target) problem(now time.Time) (alarm.Cause, error) {
	if t.err != nil && (!waits(t.err) || now.Sub(t.errSince) >= waitAlarmAfter) {
		if isPartial(t.err) {
			return alarm.TemplateWaits, t.err
		}
		return alarm.TemplateFails, t.err
	}
	switch {
	case t.refused != nil && t.partProblem != nil:
		return alarm.TemplateIncomplete, fmt.Errorf("without %w; and %w", t.refused, t.partProblem)
	case t.refused != nil:
		return alarm.TemplateIncomplete, fmt.Errorf("without %w", t.refused)
	case t.partProblem != nil:
		return alarm.TemplateIncomplete, t.partProblem
	}
	if old := t.inputs.oldRows(now.Add(-waitAlarmAfter)); old != nil {
		return alarm.TemplateIncomplete, fmt.Errorf("with old rows: %w", old)
	}
	if app := t.inputs.last.unanswered; app != nil {
		return alarm.TemplateIncomplete, fmt.Errorf("without an app: %w", app)
	}
	return "", nil
}

// explain adds the names of the files to an error, and the remedy for a partial answer.
func (t *target) explain(err error) error {
	remedy := ""
	if isPartial(err) {
		remedy = "; to continue with incomplete data, set partial = true, or pass --partial"
	}
	if t.To == Stdout {
		return fmt.Errorf("template %s: %w%s", t.From, err, remedy)
	}
	return fmt.Errorf("template %s does not update %s: %w%s", t.From, t.To, err, remedy)
}

// isPartial reports whether an error only says that some regions have not answered.
func isPartial(err error) bool {
	apps, _ := errors.AsType[*backend.WaitError](err)
	rows, _ := errors.AsType[*RowsError](err)
	return apps != nil && apps.Partial || rows != nil && rows.Partial
}

// waits reports whether an error only says that an answer has not come yet.
func waits(err error) bool {
	_, apps := errors.AsType[*backend.WaitError](err)
	_, rows := errors.AsType[*RowsError](err)
	return apps || rows
}
