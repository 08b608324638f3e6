package catalog

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/internal/serve/watchdog"
	"github.com/firebreak-dev/firebreak/router/catalog/trial"
	"github.com/firebreak-dev/firebreak/router/internal/scope"
)

const (
	maxAliveWithin     = fleet.MaxPatience
	defaultAliveWithin = 250 * time.Millisecond
	maxFailure         = 256 // bytes of the error of Config.Alive that the router gets
)

// SetChecking says whether Config.Alive has a proxy to test now. Without one, the catalog is no
// canary. The default is true.
func (c *Client) SetChecking(checking bool) {
	if n := c.pauses.Load(); checking != (n%2 == 0) && c.pauses.CompareAndSwap(n, n+1) {
		wakeup.Send(c.paused)
	}
}

type appsOnTrialKey struct{}

// AppsOnTrial returns the apps whose new rows a call of Config.Alive decides about, sorted. ctx must be
// the context of that call. The check should send a request for each of them, because a bad machine may
// hurt a proxy only when it is used. Each is listed once more, a second later. The list has at most 200
// apps, and is empty if no row is on trial here. The caller must not modify it.
func AppsOnTrial(ctx context.Context) []string {
	apps, _ := ctx.Value(appsOnTrialKey{}).([]string)
	return apps
}

// checker runs the checks that the trials ask for. Only the driver uses it.
type checker struct {
	catalog *Client
	trials  *trial.Trials
	timer   *time.Timer       // for trial.Trials.Next
	done    chan trial.Result // of size 1: the result of the running check
	pauses  uint64            // the last value of Client.pauses that the trials know
	loaded  Cursor            // after the last change that put a row on trial, or withheld one
	failure string            // of the last check
}

func newChecker(c *Client) *checker {
	return &checker{catalog: c, trials: c.core.Trials, timer: time.NewTimer(0), done: make(chan trial.Result, 1)}
}

// notePauses passes the calls of SetChecking on. A proxy that has gone and come meanwhile is a new one.
func (ch *checker) notePauses() {
	if n := ch.catalog.pauses.Load(); n != ch.pauses {
		ch.pauses = n
		ch.trials.SetChecking(false)
		ch.trials.SetChecking(n%2 == 0)
	}
}

// start begins a check if one is due. All changes must be visible. Nobody waits for its goroutine, as
// Config.Alive may hang for ever; but no further call begins meanwhile.
func (ch *checker) start(ctx context.Context) {
	c := ch.catalog
	if ch.trials.TakeLoaded() {
		ch.loaded = c.changes.last()
	}
	apps, due := ch.trials.Begin(time.Now())
	if next := ch.trials.Next(); !next.IsZero() {
		ch.timer.Reset(time.Until(next))
	}
	if !due {
		return
	}
	if c.cfg.Home != "" && ch.trials.Worked() {
		ctx = scope.UpTo(ctx, uint64(ch.loaded))
	}
	go func() { ch.done <- check(context.WithValue(ctx, appsOnTrialKey{}, apps), c.cfg) }()
}

// check calls Config.Alive.
func check(ctx context.Context, cfg Config) trial.Result {
	var reported scope.Result
	err := cfg.Alive(scope.Collect(ctx, &reported))
	if err != nil {
		text := cmp.Or(err.Error(), "no reason given")
		return trial.Result{Failure: strings.ToValidUTF8(text[:min(len(text), maxFailure)], "?"), Died: reported.Died}
	}
	result := trial.Result{Untested: reported.Untested}
	for _, topic := range reported.Refused {
		result.Refused = append(result.Refused, trial.Topic(topic))
	}
	return result
}

// finish takes the result of a check.
func (ch *checker) finish(r trial.Result) {
	c := ch.catalog
	if r.Failure == "" {
		c.metrics.checks.WithLabelValues("ok").Inc()
	} else {
		c.metrics.checks.WithLabelValues("failed").Inc()
	}
	if r.Failure != "" && r.Failure != ch.failure {
		c.cfg.Logger.Warn("the proxy's own health check (Alive) failed", "err", r.Failure)
	}
	ch.failure = r.Failure
	ch.notePauses()
	ch.trials.Finish(r, time.Now())
}

// tick lets time pass. If the check hangs in a trial, it calls the handler once the journal says so.
func (ch *checker) tick() {
	c := ch.catalog
	if !ch.trials.Tick(time.Now()) {
		return
	}
	c.install()
	c.cfg.Logger.Error("the proxy's own health check (Alive) hangs: withholding the rows that were on trial")
	go c.cfg.OnHang()
}

// exitAfterHang is the default of Config.OnHang.
func exitAfterHang() {
	watchdog.Fail(watchdog.Config{Logger: slog.Default(), Exit: os.Exit}, "the proxy's check (Alive) hangs after a change of its machines: exiting, so that it can start without that change")
}

// watchForTrial makes the catalog watch an app that a router asks about, unless the proxy would never load it.
func (c *Client) watchForTrial(app string) bool {
	if fleet.App(app).Check() != nil {
		return false
	}
	return c.cfg.AllApps || c.wanted.tryOut(app, time.Now(), c.hasMachines)
}
