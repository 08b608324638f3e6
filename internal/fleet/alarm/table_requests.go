package alarm

import (
	"cmp"
	"strconv"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// The kind and the cause of the warning about failed requests. Only proxies that count requests raise it.
const (
	FailedRequests Kind  = "requests"
	RequestsFail   Cause = "requests-fail"
)

// A home gets the warning if both limits are reached. The count keeps a few requests on a quiet night from raising it.
const (
	minFailedRequests = 10
	minFailedPercent  = 20
)

var requestsFailRow = Row{
	Cause: RequestsFail, Kind: FailedRequests, Severity: Warning, Alert: "FirebreakRequestsFail", Title: "Requests fail",
	Text: []string{
		"At the edges of {region}, {failed} of {sent} requests failed in the last {window}.",
		`App "{app}" has the most failures.`,
	},
	Steps: []Step{
		{Text: "If you have just deployed in {region}, roll that back. Machines that pass their checks keep their traffic, even if they answer with errors."},
		explainApp,
	},
}

// Requests counts the requests that one or more edges have answered in the last few seconds.
type Requests struct {
	Window   time.Duration // the time that the counts cover; zero if nobody counts
	Sent     uint64
	Failed   uint64
	WorstApp string // the app with the most failures; may be empty
}

// RequestsFromProto reads the counts in an edge's report, which may be nil.
func RequestsFromProto(r *routerv1.Requests) Requests {
	return Requests{
		Window: time.Duration(r.GetWindowMs()) * time.Millisecond,
		Sent:   uint64(r.GetSent()), Failed: uint64(r.GetFailed()), WorstApp: r.GetWorstApp(),
	}
}

// RequestsByHome adds up the counts of the edges that answer. An edge without a home counts for no region.
// The worst app of a home is that of its edge with the most failures.
func RequestsByHome(processes []Process) map[string]Requests {
	out := map[string]Requests{}
	mostFailed := map[string]uint64{}
	for _, p := range processes {
		own := p.Report.Requests
		if !p.Answers || p.Home == "" || own.Window == 0 {
			continue
		}
		sum := out[p.Home]
		sum.Window = max(sum.Window, own.Window)
		sum.Sent += own.Sent
		sum.Failed += own.Failed
		if own.Failed > mostFailed[p.Home] {
			mostFailed[p.Home] = own.Failed
			sum.WorstApp = own.WorstApp
		}
		out[p.Home] = sum
	}
	return out
}

func (r Requests) manyFail() bool {
	return r.Failed >= minFailedRequests && 100*r.Failed >= minFailedPercent*r.Sent
}

// requestWarnings returns a warning for each home where many requests fail, and notes since when they do.
// A drained region gets one too, because its edges still serve.
func (w *Warner) requestWarnings(f Fleet, before Warner) []Alarm {
	byHome := RequestsByHome(f.Processes)
	w.failing = map[string]time.Time{}
	out := []Alarm{}
	for _, r := range f.Regions {
		if counts := byHome[r.Name]; counts.manyFail() {
			since := cmp.Or(before.failing[r.Name], f.Now)
			w.failing[r.Name] = since
			warning := counts.warning(r.Name)
			warning.SinceMS = since.UnixMilli()
			warning.AgeMS = f.Now.Sub(since).Milliseconds()
			out = append(out, warning)
		}
	}
	return out
}

func (r Requests) warning(region string) Alarm {
	args := Args{
		"region": region, "failed": strconv.FormatUint(r.Failed, 10), "sent": strconv.FormatUint(r.Sent, 10),
		"window": r.Window.String(),
	}
	subject := region
	if fleet.App(r.WorstApp).Check() == nil {
		args["app"] = r.WorstApp
		subject = r.WorstApp + " in " + region
	}
	t := New(RequestsFail, []string{regionPlace(region)}, args)
	t.ID = regionPlace(region) + ":" + string(RequestsFail)
	t.Region = region
	t.Title = requestsFailRow.Title + ": " + subject
	return t
}
