package web

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphistory"
	"github.com/firebreak-dev/firebreak/internal/serve/httpapi"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

// Limits of the answers from the history.
const (
	defaultChanges = 1000
	maxChanges     = 10_000
	maxHours       = 168
)

// historyParameters describes the query parameters of the history in the OpenAPI document.
var historyParameters = map[string]string{
	"hours":  "how many hours to go back: 1 (the default) to 168",
	"since":  "only changes whose 'number' is above this value; a stream that resumes with 'since' returns all of them",
	"before": "only changes whose 'number' is below this value; if an answer is truncated, pass its first number to get the previous page",
	"from":   "only changes at or after this time, in Unix milliseconds",
	"what":   "only changes whose field 'what' has one of these values, separated by commas, as in alarm,action",
	"app":    "only changes of this app, including its alarms, warnings and canary waits; * gives those three for all apps",
	"limit":  "return only the newest N changes: 1,000 by default, at most 10,000",
}

// hoursOf reads the parameter hours.
func hoursOf(r *http.Request) (time.Duration, error) {
	text := cmp.Or(r.URL.Query().Get("hours"), "1")
	hours, err := strconv.Atoi(text)
	if err != nil || hours < 1 || hours > maxHours {
		return 0, status.Errorf(codes.InvalidArgument, "hours %q: want 1 to %d", text, maxHours)
	}
	return time.Duration(hours) * time.Hour, nil
}

func (h *handler) curve(w http.ResponseWriter, r *http.Request) {
	span, err := hoursOf(r)
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	httpapi.Answer(w, h.History().Curve(span), nil)
}

func (h *handler) appHistory(ctx context.Context, r *http.Request) (any, error) {
	app := fleet.App(r.PathValue("app"))
	if err := app.Check(); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	span, err := hoursOf(r)
	if err != nil {
		return nil, err
	}
	q, err := changeQuery(r)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	asked := apphistory.Interval{FromMS: now.Add(-span).UnixMilli(), ToMS: now.UnixMilli()}
	if r.URL.Query().Has("from") {
		asked.FromMS = min(max(q.FromMS, now.Add(-apphistory.Retention).UnixMilli()), asked.ToMS)
	}
	return h.AppHistory(ctx, app, asked)
}

// changeQuery reads the parameters that select changes.
func changeQuery(r *http.Request) (q history.Query, err error) {
	values := r.URL.Query()
	invalid := func(name, text, want string) (history.Query, error) {
		return history.Query{}, status.Errorf(codes.InvalidArgument, "%s %q: want %s", name, text, want)
	}
	text := cmp.Or(r.Header.Get("Last-Event-ID"), values.Get("since"), "0")
	if q.After, err = strconv.ParseUint(text, 10, 64); err != nil {
		return invalid("since", text, "the number of a change")
	}
	text = cmp.Or(values.Get("before"), "0")
	if q.Before, err = strconv.ParseUint(text, 10, 64); err != nil {
		return invalid("before", text, "the number of a change")
	}
	text = cmp.Or(values.Get("from"), "0")
	if q.FromMS, err = strconv.ParseInt(text, 10, 64); err != nil {
		return invalid("from", text, "a time in Unix milliseconds")
	}
	text = cmp.Or(values.Get("limit"), strconv.Itoa(defaultChanges))
	if q.Limit, err = strconv.Atoi(text); err != nil || q.Limit < 1 || q.Limit > maxChanges {
		return invalid("limit", text, "1 to "+strconv.Itoa(maxChanges))
	}
	q.App = values.Get("app")
	if text = values.Get("what"); text != "" {
		q.What = slices.Compact(slices.Sorted(strings.SplitSeq(text, ",")))
	}
	if slices.ContainsFunc(q.What, func(what string) bool { return !slices.Contains(history.Whats(), what) }) {
		return invalid("what", text, "a comma-separated subset of "+strings.Join(history.Whats(), ","))
	}
	return q, nil
}

func (h *handler) changes(w http.ResponseWriter, r *http.Request) {
	q, err := changeQuery(r)
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	list, _ := h.History().Changes(q)
	httpapi.Answer(w, list, nil)
}

// watchChanges streams changes. It keeps the snapshots fresh meanwhile, since changes of
// nodes and alarms are found in them.
func (h *handler) watchChanges(w http.ResponseWriter, r *http.Request) {
	q, err := changeQuery(r)
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	if q.After > 0 {
		q.Limit = 0 // the client resumes
	}
	defer h.keepSnapshotFresh(r.Context())()
	out := h.Stream(w, r)
	stop := out.KeepAlive()
	defer stop()
	for {
		list, more := h.History().Changes(q)
		q.Limit = 0 // from now on, a limit would leave a gap in the stream
		q.After = list.Last
		for _, c := range list.Changes {
			if b, err := json.Marshal(map[string]history.Change{"change": c}); err == nil {
				_ = out.Add(strconv.FormatUint(c.Number, 10), "change", b)
			}
		}
		if err = out.Flush(); err == nil {
			select {
			case <-more:
				continue
			case <-r.Context().Done():
			}
		}
		stop()
		out.Finish(err)
		return
	}
}

// keepSnapshotFresh makes the router ask its regions regularly until stop is called.
func (h *handler) keepSnapshotFresh(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for last := uint64(0); ; {
			p, err := h.Snapshot(ctx, last)
			if err != nil {
				return // ctx was cancelled
			}
			last = p.Number
		}
	}()
	return func() { cancel(); <-ended }
}
