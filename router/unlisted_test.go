package router_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func queryApp(t *testing.T, c routerv1.RouterServiceClient, app string) result {
	t.Helper()
	got, err := query(t.Context(), c, &routerv1.QueryRequest{Sql: "SELECT app, n", Where: &routerv1.QueryRequest_App{App: app}})
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// The directory never hears of these apps. For 15 s it still proves that iad runs none of them. A busy
// machine may make an answer incomplete, so the test asks again, but it never accepts "none".
func TestAnAppThatWasJustPublishedIsNeverNone(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "ams", "iad")
	w.regions["ams"].set("other", 1)
	w.global.report("ams", "other")
	c, r, _ := w.router(t.TempDir(), w.global.addr)
	ready(t, c, 2)

	pruned := map[string]string{"ams": "pruned", "iad": "pruned"}
	eventually(t, "a lookup says none", func() bool {
		resp := lookup(t, c, "lookup")
		return resp.GetComplete() && cmp.Equal(pruned, states(resp.GetCoverage()))
	})
	eventually(t, "a query says none, and has no rows of other apps", func() bool {
		got := queryApp(t, c, "query")
		return got.end.GetComplete() && len(got.values) == 0 && cmp.Equal(pruned, states(got.end.GetCoverage()))
	})

	overHTTP := func(path string) func(string) (bool, bool) {
		return func(app string) (found, complete bool) {
			_, got := browse(t, r).get(path + app)
			return strings.Contains(got["raw"].(string), app+"-0"), got["complete"] == true
		}
	}
	for app, ask := range map[string]func(app string) (found, complete bool){
		"lookup": func(app string) (bool, bool) {
			resp := lookup(t, c, app)
			return len(resp.GetRegions()) > 0, resp.GetComplete()
		},
		"query": func(app string) (bool, bool) {
			got := queryApp(t, c, app)
			return got.rows["iad"] > 0, got.end.GetComplete()
		},
		"watch": func(app string) (found, complete bool) {
			client := watch(t, c, app)
			defer client.hangUp()
			eventually(t, "the app is announced", func() bool {
				client.mu.Lock()
				defer client.mu.Unlock()
				found = len(client.machines) > 0
				complete = client.announce[app].GetComplete()
				return client.announce[app] != nil
			})
			return found, complete
		},
		"pool": func(app string) (bool, bool) {
			resp, _ := c.Lookup(t.Context(), &routerv1.LookupRequest{App: app, Home: "ams"})
			return len(resp.GetRegions()) > 0, resp.GetComplete()
		},
		"where":   overHTTP("/api/v1/where/"),
		"explain": overHTTP("/api/v1/apps/"),
	} {
		m := w.regions["iad"].machine(app, app+"-0")
		m.Addresses = []string{"192.0.2.1"}
		w.regions["iad"].put(m)
		eventually(t, app+" finds the app", func() bool {
			found, complete := ask(app)
			if complete && !found {
				t.Errorf("%s: complete and empty", app)
			}
			return found || complete
		})
	}
}

func TestARegionThatDoesNotAnswerMakesOnlyUnlistedAppsIncomplete(t *testing.T) {
	w := newWorld(t, "ams", "iad")
	w.regions["iad"].set("web", 1)
	w.global.report("iad", "web")
	w.regions["ams"].stop() // it still reports to the global node
	c, _, _ := w.router(t.TempDir(), w.global.addr)
	ready(t, c, 2)
	if resp := lookup(t, c, "web"); !resp.GetComplete() {
		t.Errorf("a listed app: %v", resp)
	}
	if resp := lookup(t, c, "new"); resp.GetComplete() {
		t.Errorf("an unlisted app: %v", resp)
	}
	if got := queryApp(t, c, "new"); got.end.GetComplete() {
		t.Errorf("a query of an unlisted app: %v", got.end)
	}
}
