//go:build integration

package page

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
	"github.com/firebreak-dev/firebreak/router/web"
)

// serve serves a handler until the test ends, and returns its URL.
func serve(t *testing.T, h http.Handler) string {
	srv := httptest.NewServer(h)
	t.Cleanup(func() {
		srv.CloseClientConnections() // streams go on without end
		srv.Close()
	})
	return srv.URL
}

// stream answers with some lines, and then stays open.
func stream(lines ...[]byte) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		for _, line := range lines {
			_, _ = fmt.Fprintf(w, "%s\n", line)
		}
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}
}

// cannedRouter serves the real page with a fleet and a past that never change.
func cannedRouter(t *testing.T, f *overview.Fleet, p past) string {
	_, page := web.New(web.Config{Router: struct{ web.Router }{}}) // its API is never called
	f.Headline = alarm.Headline(f.Alarms, f.Warnings)
	var parts [][]byte
	for _, part := range overview.NewSnapshot(f, 1, time.Now()).Parts {
		parts = append(parts, part.JSON)
	}
	mux := p.over(page)
	mux.Handle("/api/v1/status", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`{"fleet": "canned"}`)) }))
	mux.HandleFunc("/api/v1/hosts", func(w http.ResponseWriter, r *http.Request) {
		_ = json.NewEncoder(w).Encode(f.Hosts("", r.URL.Query().Get("expired") == "true"))
	})
	serveRoutes(mux)
	mux.HandleFunc("/api/v1/app-health", serveManyApps)
	mux.Handle("/api/v1/fleet/watch", stream(parts...))
	mux.Handle("/api/v1/changes/watch", stream())
	serveAppHistory(mux, p.to)
	return serve(t, mux)
}

// healthy returns a fleet of one region with three nodes, and some edges.
func healthy(now time.Time, edges int) *overview.Fleet {
	f := &overview.Fleet{
		AtMS: now.UnixMilli(), Complete: true, Coverage: coverage.ByRegion{{Region: "iad", State: coverage.Live}},
		Regions: []overview.Region{{
			Name: "iad", Covered: true, Answers: true, Apps: 12, Machines: 240, Updates: 20, P50MS: 2, P99MS: 40,
			ByGateway: "iad-1", NodesUp: 3, Transit: []overview.Transit{},
		}},
		Nodes: []overview.Node{{Role: "global", Name: "global-1", State: "alive"}, {Role: "router", Name: "router-1", State: "alive"}},
		Edges: []overview.Edge{}, Alarms: []alarm.Alarm{},
	}
	for i := range 3 {
		f.Nodes = append(f.Nodes, overview.Node{Role: "region", Region: "iad", Name: fmt.Sprint("iad-", i+1), State: "alive"})
	}
	for i := range edges {
		f.Edges = append(f.Edges, overview.Edge{Name: fmt.Sprint("edge-", i+1), State: "alive", Ready: true, Router: "router-1", Version: "v1"})
	}
	return f
}

// past is a router's history.
type past struct {
	from, to time.Time
	changes  []history.Change
	pointAt  func(time.Time) (p history.Point, ok bool) // nil for no points
}

// over answers the requests for the history, and passes all others to next.
func (p past) over(next http.Handler) *http.ServeMux {
	mux := http.NewServeMux()
	mux.Handle("/", next)
	mux.HandleFunc("/api/v1/changes", func(w http.ResponseWriter, r *http.Request) {
		from, _ := strconv.ParseInt(r.FormValue("from"), 10, 64)
		list := slices.DeleteFunc(append([]history.Change{}, p.changes...), func(c history.Change) bool { return c.AtMS < from })
		_ = json.NewEncoder(w).Encode(history.Changes{Changes: list, KeptFromMS: p.from.UnixMilli()})
	})
	mux.HandleFunc("/api/v1/history", func(w http.ResponseWriter, r *http.Request) {
		hours, _ := strconv.Atoi(r.FormValue("hours"))
		span := time.Duration(hours) * time.Hour
		step := max(30*time.Second, span/480)
		curve := history.Curve{Points: []history.Point{}, StepMS: step.Milliseconds(), KeptFromMS: p.from.UnixMilli()}
		for at := p.to.Add(-span); p.pointAt != nil && at.Before(p.to); at = at.Add(step) {
			if point, ok := p.pointAt(at); ok {
				curve.Points = append(curve.Points, point)
			}
		}
		_ = json.NewEncoder(w).Encode(curve)
	})
	return mux
}

// lastNight returns a week whose last day had alarms. Five hours ago alice changed the schema,
// and three minutes later most nodes of a region went down. The curves end at the given figures.
func lastNight(now time.Time, end history.Point) past {
	ago := func(minutes int) int64 { return now.Add(-time.Duration(minutes) * time.Minute).UnixMilli() }
	over := func(from, to int, severity alarm.Severity, title string) history.Change {
		return history.Change{What: "alarm", ID: title, Good: true, SinceMS: ago(from), AtMS: ago(to), Severity: severity, Title: title, Text: "cleared: " + title}
	}
	changes := []history.Change{
		over(3000, 2900, alarm.Notice, "Certificate expires: global-1"),
		{What: "action", AtMS: ago(1180), Who: "bob", Verb: "drain", Text: "drained worker nrt/nrt-3"},
		{What: "router", SinceMS: ago(960), AtMS: ago(925), Name: "router-1", Text: "started"},
		over(760, 660, alarm.Warning, "Disk almost full: iad/iad-2"),
		{What: "action", AtMS: ago(303), Who: "alice", Verb: "schema", Text: "applied schema 14 in region ams"},
		{What: "alarm", ID: "ams", AtMS: ago(300), SinceMS: ago(300), Severity: alarm.Critical, Title: "Several nodes down: ams/ams-1, ams/ams-2 and ams/ams-4"},
		{What: "alarm", ID: "ams", AtMS: ago(258), SinceMS: ago(300), Severity: alarm.Warning, Title: "Process not running: ams/ams-4"},
		{What: "action", AtMS: ago(215), Who: "bob", Verb: "evict", Text: "evicted worker ams/ams-4"},
		{What: "alarm", ID: "ams", AtMS: ago(214), SinceMS: ago(300), Severity: alarm.Warning, Title: "Process not running: ams/ams-4", Good: true},
	}
	for i := range changes {
		changes[i].Number = uint64(i + 1)
	}
	noise := func(at time.Time) float64 { return rand.New(rand.NewPCG(uint64(at.Unix()), 0)).Float64() }
	return past{from: now.Add(-7 * 24 * time.Hour), to: now, changes: changes, pointAt: func(at time.Time) (history.Point, bool) {
		ms, wave := at.UnixMilli(), math.Sin(2*math.Pi*now.Sub(at).Hours()/24)
		machines, updates, p99 := 1-0.06*wave, 0.9-0.3*wave+0.2*noise(at), 0.9+0.2*noise(at)
		if ms >= ago(300) && ms < ago(258) {
			machines, updates = machines*2/3, updates*2/3
		} else if ms >= ago(258) && ms < ago(228) {
			p99 *= 4
		}
		return history.Point{AtMS: ms, Machines: uint64(float64(end.Machines) * machines), Updates: end.Updates * updates, P99MS: int64(float64(end.P99MS) * p99)},
			ms < ago(960) || ms > ago(925)
	}}
}
