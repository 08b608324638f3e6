package web_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/internal/applookup/appstate"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
	"github.com/firebreak-dev/firebreak/router/web"
)

// router is a fake whose regions the test sets. Other methods panic.
type router struct {
	web.Router
	snapshots [][]string // the regions in each snapshot
	watch     []*routerv1.WatchResponse
	changes   *history.Log // gets a change with each snapshot; nil for none
}

func (r *router) History() *history.Log { return r.changes }

func (r *router) CheckApp(fleet.App) error { return nil }

func (r *router) Collect(ctx context.Context, app fleet.App, _ bool) (*routerv1.LookupResponse, *web.AppState, error) {
	state, err := appstate.Collect(ctx, r, string(app), &routerv1.WatchHello{}, []directory.AppStatus{{Region: "ams", Class: 1}, {Region: "iad", Class: 1}})
	return &routerv1.LookupResponse{}, state, err
}

func (r *router) NearApps(string) []string { return nil }

func (r *router) Watch(s grpc.BidiStreamingServer[routerv1.WatchRequest, routerv1.WatchResponse]) error {
	for _, resp := range r.watch {
		if err := s.Send(resp); err != nil {
			return err
		}
	}
	<-s.Context().Done()
	return s.Context().Err()
}

func (r *router) Snapshot(ctx context.Context, after uint64) (*overview.Snapshot, error) {
	if r.changes != nil {
		r.changes.Add(history.Change{What: "node", Region: "ams", Name: "w2", Text: "is dead"})
	}
	if int(after) == len(r.snapshots) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	v := &health.View{At: time.Now(), Router: &routerv1.StatusResponse{Node: "r1"}}
	for _, name := range r.snapshots[after] {
		v.Regions = append(v.Regions, health.Region{Region: alarm.Region{Name: name}, Part: coverage.Part{State: coverage.Live}})
	}
	return overview.NewSnapshot(overview.Summarize(v, ""), after+1, time.Now()), nil
}

// get returns the response, within ten seconds.
func get(t *testing.T, r *router, path string) *httptest.ResponseRecorder {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	api, _ := web.New(web.Config{Router: r})
	rec := httptest.NewRecorder()
	api.ServeHTTP(rec, httptest.NewRequestWithContext(ctx, "GET", "http://localhost"+path, nil))
	return rec
}

func TestSlowRegionsAreMarkedAndTheOthersTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &router{watch: []*routerv1.WatchResponse{
			{Region: "ams", Event: &routerv1.WatchResponse_Machine{Machine: &regionv1.Machine{Id: "m1", Worker: "w1", Routable: true}}},
			{App: "web", Region: "ams", Event: &routerv1.WatchResponse_Status{Status: &routerv1.RegionStatus{Coverage: coverage.Part{Region: "ams", State: coverage.Live}.Proto()}}},
			{Region: "ams", Event: &routerv1.WatchResponse_Synced{Synced: &routerv1.RegionSynced{}}},
		}}
		for _, path := range []string{"/api/v1/apps/web", "/api/v1/where/web"} {
			rec := get(t, r, path)
			got := rec.Body.String()
			for _, want := range []string{`"m1"`, `"complete":false`, `"live"`, `"timeout"`} {
				if rec.Code != 200 || !strings.Contains(got, want) {
					t.Errorf("%s: %d, without %s: %s", path, rec.Code, want, got)
				}
			}
		}
	})
}

func TestQuestionsToRegionsHaveARateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		synced := &routerv1.WatchResponse{Event: &routerv1.WatchResponse_AppSynced{AppSynced: &routerv1.AppSynced{Complete: true}}}
		api, _ := web.New(web.Config{Router: &router{watch: []*routerv1.WatchResponse{synced}}})
		ask := func(app int) int {
			rec := httptest.NewRecorder()
			api.ServeHTTP(rec, httptest.NewRequestWithContext(t.Context(), "GET", fmt.Sprint("http://localhost/api/v1/where/app-", app), nil))
			return rec.Code
		}
		const burst = 100
		for app := range burst {
			if code := ask(app); code != http.StatusOK {
				t.Fatalf("question %d: status %d", app, code)
			}
		}
		if code := ask(burst); code != http.StatusTooManyRequests {
			t.Errorf("one more at once: status %d", code)
		}
		time.Sleep(time.Second)
		if code := ask(burst + 1); code != http.StatusOK {
			t.Errorf("a second later: status %d", code)
		}
	})
}

// A script that writes a proxy's configuration from this list must not remove an app's last
// backends because they are starting or fail their checks.
func TestWhereTellsNoneFromNoneReady(t *testing.T) {
	const started, failing = regionv1.MachineState_MACHINE_STATE_STARTED, regionv1.HealthStatus_HEALTH_STATUS_FAILING
	at := []string{"192.0.2.1"}
	good := &regionv1.Machine{Id: "good", Worker: "w1", State: started, Addresses: at, Current: true, Routable: true}
	suspect := &regionv1.Machine{Id: "suspect", Worker: "w2", State: started, Addresses: at, Current: true, Routable: true, Suspect: true}
	fails := &regionv1.Machine{Id: "fails", Worker: "w1", State: started, Addresses: at, Current: true, Health: failing}
	starts := &regionv1.Machine{Id: "starts", Worker: "w1", Addresses: at, Current: true}
	for name, c := range map[string]struct {
		has      []*regionv1.Machine
		want     string
		idle     int
		complete bool
	}{
		"none":                         {nil, "", 0, true},
		"none ready":                   {[]*regionv1.Machine{starts}, "", 1, false},
		"all fail their checks":        {[]*regionv1.Machine{starts, fails}, "fails", 1, true},
		"a better one is there":        {[]*regionv1.Machine{fails, starts, good}, "good", 2, true},
		"a better one may be dead too": {[]*regionv1.Machine{fails, suspect}, "suspect fails", 0, true},
	} {
		live := &clusterv1.Coverage{Region: "ams", State: clusterv1.CoverageState_COVERAGE_STATE_LIVE}
		r := &router{}
		for _, m := range c.has {
			r.watch = append(r.watch, &routerv1.WatchResponse{Region: "ams", Event: &routerv1.WatchResponse_Machine{Machine: m}})
		}
		r.watch = append(r.watch, &routerv1.WatchResponse{Event: &routerv1.WatchResponse_AppSynced{AppSynced: &routerv1.AppSynced{
			Coverage: []*clusterv1.Coverage{live}, Complete: true,
		}}})
		var got struct {
			Machines []struct{ ID string }
			Idle     *int
			Complete bool
		}
		rec := get(t, r, "/api/v1/where/web")
		if err := json.Unmarshal(rec.Body.Bytes(), &got); err != nil || got.Idle == nil {
			t.Fatalf("%s: %v in %s", name, err, rec.Body)
		}
		var ids []string
		for _, m := range got.Machines {
			ids = append(ids, m.ID)
		}
		if strings.Join(ids, " ") != c.want || *got.Idle != c.idle || got.Complete != c.complete {
			t.Errorf("%s: machines %v, idle %d, complete %v", name, ids, *got.Idle, got.Complete)
		}
	}
}

// follow returns the lines of a streamed response.
func follow(t *testing.T, r *router, path string) *bufio.Scanner {
	t.Helper()
	api, _ := web.New(web.Config{Router: r})
	srv := httptest.NewServer(api)
	t.Cleanup(srv.Close)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, srv.URL+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { res.Body.Close() })
	return bufio.NewScanner(res.Body)
}

func TestWhoLooksIsToldThatARegionIsGone(t *testing.T) {
	in := follow(t, &router{snapshots: [][]string{{"ams", "iad"}, {"ams"}, {"ams", "iad"}}}, "/api/v1/fleet/watch")
	var got []string
	for len(got) < 4 && in.Scan() {
		for name, part := range map[string]string{"ams": `{"region":{"region":"ams"`, "iad": `{"region":{"region":"iad"`, "iad is gone": `{"gone":{"region":"iad"}}`} {
			if strings.HasPrefix(in.Text(), part) {
				got = append(got, name)
			}
		}
	}
	if want := "ams, iad, iad is gone, iad"; strings.Join(got, ", ") != want {
		t.Errorf("told %s; want %s", strings.Join(got, ", "), want)
	}
}

// Changes of nodes and alarms are detected while a client watches.
func TestWhoFollowsTheChangesLooksAtTheFleet(t *testing.T) {
	in := follow(t, &router{snapshots: [][]string{{"ams"}}, changes: history.New(history.Config{})}, "/api/v1/changes/watch?what=node")
	if !in.Scan() || !strings.Contains(in.Text(), `"is dead"`) {
		t.Errorf("it was told %q, %v", in.Text(), in.Err())
	}
}
