package alarm

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
)

// The kind and the cause of the warning about an app whose errors have risen sharply.
const (
	FailedRequests Kind  = "requests"
	RequestsFail   Cause = "requests-fail"
)

const (
	maxFailingApps = 20 // warnings of one region

	// enoughAtHome is the number of requests at which a region's own edges alone judge its app.
	enoughAtHome = 50
)

var requestsFailRow = Row{
	Cause: RequestsFail, Kind: FailedRequests, Severity: Warning, Alert: "FirebreakRequestsFail", Title: "Requests fail",
	Text: []string{
		`In the last minute, {failed} requests to app "{app}" in {region} failed.`,
		`Requests to app "{app}" in {region} have failed, and too few have succeeded since {last_failed} to show that this is over.`,
		"Release {release} failed {of_release}, and the others {of_others}.",
		"All went to release {only_release}.",
		"No release of {unblamed} stands out, so look at what they share, such as a database.",
		"Only edges outside {far_region} have counted this, so the network may be at fault.",
	},
	Steps: []Step{
		{Text: "If {release} still runs, take it back. After a deploy by Firebreak, run this in the Compose project on each of its hosts", Command: firebreak("deploy", "--rollback")},
		{Text: "After any other deploy, stop the machines of {release}, or drain them."},
		{Text: "Read the logs of {app}. Machines that pass their checks keep their traffic, even if they answer with errors."},
		explainApp,
	},
}

// errorRates follows the errors of all apps that have had requests lately.
type errorRates map[requestcount.Key]*errorRate

// Failures returns the state of the current warnings about failed requests.
func (w *Warner) Failures() []Failure { return w.failures }

// RestoreFailures continues the warnings of an earlier run. Call it before Find.
func (w *Warner) RestoreFailures(all []Failure, now time.Time) {
	w.rates = errorRates{}
	for _, f := range all {
		w.rates[f.Key] = &errorRate{failure: &f, failedAt: now}
	}
}

// requestWarnings returns a warning for each app and region whose errors have risen sharply.
// A drained region gets them too, because it may still serve.
func (w *Warner) requestWarnings(f Fleet, before errorRates) []Alarm {
	counts := map[requestcount.Key]requestcount.App{}
	w.rates = errorRates{}
	maps.Copy(w.rates, before)
	for _, a := range f.Requests {
		counts[a.Key] = a
		if a.App != "" && w.rates[a.Key] == nil {
			w.rates[a.Key] = &errorRate{}
		}
	}
	out := []Alarm{}
	shown := map[requestcount.Origin]int{}
	for _, key := range slices.SortedFunc(maps.Keys(w.rates), requestcount.Key.Compare) {
		rate := w.rates[key]
		rate.observe(counts[key], f.Now)
		if rate.failure == nil && f.Now.Sub(rate.countedAt) > keepFor {
			delete(w.rates, key)
		}
		if rate.failure != nil && !w.isJudgedAtHome(key, counts) && shown[key.Origin] < maxFailingApps {
			shown[key.Origin]++
			w.failures = append(w.failures, *rate.failure)
			out = append(out, rate.failure.warning(counts[key], rate.failedAt, f.Now))
		}
	}
	return out
}

// isJudgedAtHome reports whether a key has foreign counts that those of the region's own edges make needless.
func (w *Warner) isJudgedAtHome(key requestcount.Key, counts map[requestcount.Key]requestcount.App) bool {
	if !key.Foreign {
		return false
	}
	key.Foreign = false
	warnsAtHome := w.rates[key] != nil && w.rates[key].failure != nil
	return warnsAtHome || counts[key].Requests >= enoughAtHome
}

func (f Failure) warning(a requestcount.App, failedAt, now time.Time) Alarm {
	args := Args{"app": f.App, "region": f.Region, "release": f.Release}
	outOf := func(c requestcount.Counts) string { return fmt.Sprintf("%d of %d", c.Errors, c.Requests) }
	named := slices.IndexFunc(a.Releases, func(r requestcount.Release) bool { return r.Name == f.Release })
	switch {
	case a.Errors == 0:
		args["last_failed"] = failedAt.UTC().Format(time.TimeOnly) + " UTC"
	case f.Release == "" && len(a.Releases) > 1:
		args["unblamed"] = f.App
	case named >= 0 && len(a.Releases) == 1:
		args["only_release"] = f.Release
	case named >= 0:
		args["of_release"] = outOf(a.Releases[named].Counts)
		args["of_others"] = outOf(a.Minus(a.Releases[named].Counts))
	}
	if a.Errors > 0 {
		args["failed"] = outOf(a.Counts)
	}
	if f.Foreign {
		args["far_region"] = f.Region
	}
	subject := f.App
	if f.Release != "" {
		subject += " (release " + f.Release + ")"
	}
	t := New(RequestsFail, []string{regionPlace(f.Region)}, args)
	t.ID = regionPlace(f.Region) + ":" + string(RequestsFail) + ":" + f.App
	t.Region = f.Region
	t.Title = requestsFailRow.Title + ": " + subject + " in " + f.Region
	t.SinceMS = f.SinceMS
	t.AgeMS = now.UnixMilli() - f.SinceMS
	return t
}
