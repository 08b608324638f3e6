package template

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/progress"
)

const (
	pollEvery      = time.Second      // between two looks at the template and its file
	waitAlarmAfter = 10 * time.Second // of waiting for answers
)

// job keeps one file up to date.
type job struct {
	// Set by newJob, then constant.
	cfg     Config
	file    *file
	metrics fileMetrics

	alarm      atomic.Pointer[string] // nil for none
	wasCurrent atomic.Bool            // the file has been up to date once
	done       progress.Mark          // how far the changes of the catalog are dealt with

	// Owned by run or once.
	inputs   *inputs
	cursor   catalog.Cursor
	hints    []string  // of the last text; they are logged
	err      error     // of the last update
	errSince time.Time // when the updates began to fail
}

func newJob(cfg Config, f *file, m *metrics) *job {
	return &job{cfg: cfg, file: f, metrics: m.of(f.To), inputs: newInputs(cfg)}
}

func (j *job) run(ctx context.Context) {
	defer j.inputs.close()
	if err := j.file.recover(); err != nil {
		j.cfg.Logger.Error("the old file is not back after an unfinished change", "to", j.file.To, "err", err)
	}
	retry := backoff.New(backoff.Config{Base: 2 * time.Second, Max: 10 * time.Second}, rand.Uint64())
	poll, due := time.NewTicker(pollEvery), time.NewTimer(quietFor)
	defer poll.Stop()
	defer due.Stop()
	var changes batch
	note := func() { due.Reset(changes.add(time.Now())) }
	note() // the first rendering is due
	for from := stampOf(j.file.From); ; {
		changed := j.catalogChanged()
		if j.takeChanges() {
			note()
		}
		if changes.empty() || j.waitsForFirstAnswers() {
			j.markDone()
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-j.inputs.rowsChanged:
			note()
		case <-poll.C:
			if newFrom, newTo := stampOf(j.file.From), stampOf(j.file.To); newFrom != from || newTo != j.file.stamp {
				from, j.file.stamp = newFrom, newTo
				note()
			}
			j.updateAlarm(time.Now())
		case <-due.C:
			changes = batch{}
			j.takeChanges() // the update sees them
			err := j.update(ctx)
			if ctx.Err() != nil {
				return
			}
			if j.setErr(err, time.Now()); err == nil {
				retry.Reset()
			} else {
				due.Reset(retry.Next())
			}
			j.markDone() // now, as further changes may wait already
		}
	}
}

// once updates the file as soon as it has its answers.
func (j *job) once(ctx context.Context, wait time.Duration) error {
	defer j.inputs.close()
	if err := j.file.recover(); err != nil {
		return err
	}
	late := time.NewTimer(wait)
	defer late.Stop()
	for {
		changed := j.catalogChanged()
		err := j.update(ctx)
		if !waits(err) {
			return err
		}
		select {
		case <-changed:
		case <-j.inputs.rowsChanged:
		case <-late.C:
			return err
		case <-ctx.Done():
			return err
		}
	}
}

// update renders the template and installs the text.
func (j *job) update(ctx context.Context) error {
	text, err := j.inputs.render(ctx, j.file.From)
	if err != nil {
		return err
	}
	for _, hint := range j.inputs.last.hints {
		if !slices.Contains(j.hints, hint) {
			j.cfg.Logger.Warn("template has no endpoints", "from", j.file.From, "because", hint)
		}
	}
	j.hints = j.inputs.last.hints
	written, err := j.file.install(ctx, text, j.cfg.Stdout)
	if err != nil {
		return err
	}
	j.wasCurrent.Store(true)
	if !written {
		j.metrics.unchanged.Inc()
		return nil
	}
	j.metrics.written.Inc()
	j.cfg.Logger.Debug("template written", "to", j.file.To, "bytes", len(text))
	return nil
}

// catalogChanged returns a channel that is closed at the next change of the catalog; nil if
// there is no catalog.
func (j *job) catalogChanged() <-chan struct{} {
	if j.cfg.Catalog == nil {
		return nil
	}
	return j.cfg.Catalog.Changed()
}

// takeChanges reports whether an app that the template uses has changed since the last call.
func (j *job) takeChanges() bool {
	if j.cfg.Catalog == nil {
		return false
	}
	apps, all, next := j.cfg.Catalog.ChangedApps(j.cursor)
	j.cursor = next
	return all || slices.ContainsFunc(apps, j.inputs.concerns)
}

func (j *job) setErr(err error, now time.Time) {
	if j.err == nil {
		j.errSince = now
	}
	if j.err = err; err != nil && !waits(err) {
		j.metrics.failed.Inc()
	}
	j.updateAlarm(now)
}

// updateAlarm raises or ends the alarm, and logs a change of it. Waiting for answers is an
// alarm only if it lasts.
func (j *job) updateAlarm(now time.Time) {
	var err error
	if j.err != nil && (!waits(j.err) || now.Sub(j.errSince) >= waitAlarmAfter) {
		err = j.explain(j.err)
	} else if old := j.inputs.oldRows(now.Add(-waitAlarmAfter)); old != nil {
		err = fmt.Errorf("template %s goes on with old rows: %w", j.file.From, old)
	} else if app := j.inputs.last.unanswered; app != nil {
		err = fmt.Errorf("template %s goes on without an app: %w", j.file.From, app)
	}
	if err == nil {
		if j.err == nil && j.alarm.Swap(nil) != nil {
			j.metrics.failing.Set(0)
			j.cfg.Logger.Info("template works again", "from", j.file.From, "to", j.file.To)
		}
		return
	}
	text := err.Error()
	j.metrics.failing.Set(1)
	if before := j.alarm.Swap(&text); before == nil || withoutDigits(*before) != withoutDigits(text) {
		j.cfg.Logger.Error("template needs attention", "from", j.file.From, "to", j.file.To, "err", err)
	}
}

// withoutDigits removes the process ids and times from the output of a command.
func withoutDigits(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsDigit), "")
}

// explain adds the names of the files to an error, and the remedy for a partial answer.
func (j *job) explain(err error) error {
	remedy := ""
	apps, _ := errors.AsType[*backend.WaitError](err)
	rows, _ := errors.AsType[*RowsError](err)
	if apps != nil && apps.Partial || rows != nil && rows.Partial {
		remedy = "; to go on with what is known, set partial = true, or give --partial"
	}
	if j.file.To == Stdout {
		return fmt.Errorf("template %s: %w%s", j.file.From, err, remedy)
	}
	return fmt.Errorf("template %s does not update %s: %w%s", j.file.From, j.file.To, err, remedy)
}

// waits reports whether an error only says that an answer has not come yet.
func waits(err error) bool {
	_, apps := errors.AsType[*backend.WaitError](err)
	_, rows := errors.AsType[*RowsError](err)
	return apps || rows
}

// stampOf returns a text that changes when a file does.
func stampOf(path string) string {
	info, err := os.Stat(path)
	if err != nil {
		return ""
	}
	return fmt.Sprint(info.Size(), info.ModTime().UnixNano())
}
