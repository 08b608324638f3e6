package global_test

import (
	"testing"

	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

func TestHomeOnlyComesBeforeARegionsAppsAndSurvivesARestart(t *testing.T) {
	w := newWorld(t)
	g1 := w.start("g1")
	set := func(on bool) {
		t.Helper()
		request := &globalv1.SetRegionRequest{Region: "staging", HomeOnly: &on}
		if _, err := globalv1.NewOperatorServiceClient(w.operator(g1)).SetRegion(t.Context(), request); err != nil {
			t.Fatal(err)
		}
	}
	follow := func() *router {
		r := w.router(g1)
		r.until(func(m *globalv1.WatchResponse) bool {
			if !m.GetEntry().GetGeneration().GetHomeOnly() {
				t.Fatalf("the snapshot begins with %v", m)
			}
			return true
		})
		return r
	}
	w.addRegion(g1, "staging")
	g := w.report(g1, "staging", "s1", nil)
	g.presence(g.record("web", 1, nowMs()))
	g.accepted()
	set(true)
	follow()

	g1.stop()
	g1 = w.start("g1")
	r := follow()
	r.until(synced)
	set(false)
	r.until(func(m *globalv1.WatchResponse) bool {
		entry := m.GetEntry().GetGeneration()
		return entry.GetHomeOnlyNumber() > 0 && !entry.GetHomeOnly()
	})
}
