package router_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// A global node that lost its disk does not report any region as removed. The router keeps
// its regions, also after a restart, and its alarm says how to restore the global node.
func TestGlobalNodesThatLostTheirDisksEmptyNoRouter(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "ams", "iad")
	w.regions["iad"].set("web", 3)
	w.global.report("iad", "web")
	data := t.TempDir()
	c, _, stop := w.router(data, w.global.addr)
	ready(t, c, 2)
	for range 2 {
		stop()
		w.global.change(func() { w.global.blank = true })
		c, _, stop = w.router(data, w.global.addr)
		var alarms string
		eventually(t, "an alarm that names the lost regions", func() bool {
			st, err := c.Status(t.Context(), &routerv1.StatusRequest{})
			alarms = strings.Join(st.GetAlarms(), "\n")
			return err == nil && strings.Contains(alarms, "firebreak region add iad --generation 1-0000000000000007")
		})
		if diff := cmp.Diff([]string{"iad"}, foundIn(lookup(t, c, "web"))); diff != "" {
			t.Errorf("%s; %s", diff, alarms)
		}
	}
	w.global.change(func() { w.global.blank = false })
	ready(t, c, 2)
	eventually(t, "whole after the regions were added again", func() bool { return lookup(t, c, "web").GetComplete() })
}

func TestAHeldWithdrawalShowsInEveryAnswerAboutTheApp(t *testing.T) {
	w := newWorld(t, "ams", "iad")
	w.global.change(func() {
		w.global.classes[[2]string{"iad", "web"}] = 1
		w.global.braked = map[string]bool{"web": true}
	})
	c, _, _ := w.router(t.TempDir(), w.global.addr)
	var found *routerv1.LookupResponse
	eventually(t, "it is held", func() bool {
		resp, err := c.Lookup(t.Context(), &routerv1.LookupRequest{App: "web"})
		found = resp
		return err == nil && len(resp.GetCoverage()) == 2 && states(resp.GetCoverage())["iad"] == "held"
	})
	if found.GetComplete() || !found.GetRegions()[0].GetHeld() {
		t.Errorf("lookup: %v", found)
	}
	got, err := query(t.Context(), c, &routerv1.QueryRequest{Sql: "SELECT id FROM fleet_current", Where: &routerv1.QueryRequest_App{App: "web"}})
	if err != nil || states(got.end.GetCoverage())["iad"] != "held" || got.end.GetComplete() || got.end.GetSatisfied() {
		t.Errorf("query: %v, %v", got.end, err)
	}
}
