package timeline

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphistory"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/web"
)

// AppHistory has a dead region, and one with a gap whose gateway's clock is an hour ahead.
func (r historyRouter) AppHistory(_ context.Context, app fleet.App, asked apphistory.Interval) (history.AppHistory, error) {
	ms := func(minutes int64) int64 { return asked.ToMS + minutes*time.Minute.Milliseconds() }
	fra := apphistory.Record{
		Spans: []apphistory.Span{{FromMS: ms(-90), ToMS: ms(-20)}, {FromMS: ms(-10), ToMS: ms(60), Open: true}},
		Samples: []apphistory.Sample{
			{AtMS: ms(-90), State: apphistory.State{Healthy: 3, All: 3}},
			{AtMS: ms(-30), State: apphistory.State{All: 3, Failed: 3, Cause: "HTTP 503"}},
			{AtMS: ms(59)},
		},
	}
	if app != "web" {
		fra.Samples = nil
	}
	out := r.log.AppHistory(string(app), asked, map[string][]apphistory.Record{"fra": {fra}, "iad": nil}, func(string) bool { return true })
	out.Coverage = coverage.ByRegion{{Region: "fra", State: coverage.Live}, {Region: "iad", State: coverage.Unreachable}}
	return out, nil
}

// noAppHistory is a router that fails to get the history of an app.
type noAppHistory struct{ routerAPI }

func (n noAppHistory) Get(ctx context.Context, path string, v any) error {
	if strings.HasPrefix(path, "apps/") {
		return status.Error(codes.Unavailable, "it is busy")
	}
	return n.routerAPI.Get(ctx, path, v)
}

func TestAnAppsEventsComeOnceAndNotesSayWhatIsMissing(t *testing.T) {
	log := history.New(history.Config{})
	api, _ := web.New(web.Config{Router: historyRouter{log: log}})
	c, err := client.New(client.Config{Dev: t.TempDir(), Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	r := newReader(c, Query{App: "web", Since: time.Hour})
	r.Note = func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	r.Emit = func(c history.Change) error {
		lines = append(lines, c.String())
		return nil
	}
	lists := func(router routerAPI, want ...string) {
		t.Helper()
		lines = nil
		if _, err := r.list(t.Context(), router); err != nil || !slices.EqualFunc(lines, want, strings.Contains) {
			t.Errorf("got %q, %v; want %q", lines, err, want)
		}
	}
	log.Add(history.Change{What: "app", Region: "fra", Name: "web", Text: "came to"})
	lists(noAppHistory{handlerAPI{api}}, "history begins", "are missing: it is busy", "app web came to fra")
	log.Add(history.Change{What: "app", Region: "fra", Name: "web", Text: "left"})
	lists(handlerAPI{api}, "region iad may be missing (unreachable)", "region fra has a gap",
		"app web has 0 of 3 machines healthy in fra: HTTP 503", "app web left fra", "app web has no machine in service in fra")
	log.ObserveWaits([]history.Wait{{Region: "fra", App: "web"}, {Region: "fra", App: "api"}})
	lists(handlerAPI{api}, "app web waits for a canary in fra")
}

func TestANoteSaysOnceThatNothingIsRecordedIfThatIsKnown(t *testing.T) {
	log := history.New(history.Config{})
	log.Add(history.Change{What: "app", Region: "fra", Name: "api", Text: "came to"})
	api, _ := web.New(web.Config{Router: historyRouter{log: log}})
	c, err := client.New(client.Config{Dev: t.TempDir(), Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		app, region string
		want        int
	}{
		{"nosuch", "fra", 1},
		{"nosuch", "", 0}, // iad does not answer
		{"web", "fra", 0}, // only the region has changes
		{"api", "fra", 0}, // only the router has
	} {
		var notes string
		r := newReader(c, Query{App: tc.app, Region: tc.region})
		r.Note = func(format string, args ...any) { notes += fmt.Sprintf(format, args...) }
		r.Emit = func(history.Change) error { return nil }
		for range 2 {
			if _, err := r.list(t.Context(), handlerAPI{api}); err != nil {
				t.Fatal(err)
			}
		}
		if strings.Count(notes, "nothing is recorded for app "+tc.app) != tc.want {
			t.Errorf("%+v: the notes are %q", tc, notes)
		}
	}
}
