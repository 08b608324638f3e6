package routeview_test

import (
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
)

func TestAVacantRouteOfARunningAppIsAWarningAfterHalfAMinute(t *testing.T) {
	start := time.Unix(1_800_000_000, 0)
	of := func(host, app string, vacantSince time.Time) route.Route {
		return route.Route{Pattern: route.Pattern{Host: host}, App: app, Region: "iad", VacantSince: vacantSince}
	}
	table := route.NewTable("iad", []route.Route{
		of("shop.x", "shop", start),
		of("pay.x", "pay", start.Add(time.Minute)),
		of("preview.x", "ended", start),
		of("*.y", "wide", time.Time{}),
		of("a.y", "wide", start), // the wildcard serves it
	}, nil)
	runs := func(app string) bool { return app != "ended" }
	if got := routeview.VacancyWarning("iad", table, runs, start.Add(29*time.Second)); got != nil {
		t.Errorf("a short gap in a deploy is a warning: %v", got)
	}
	got := routeview.VacancyWarning("iad", table, runs, start.Add(90*time.Second))
	if len(got) != 1 || got[0].Args["routes"] != "pay.x, shop.x" || !strings.Contains(got[0].Text, "firebreak route remove pay.x --home iad") {
		t.Errorf("got %+v", got)
	}
}
