package applist_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphealth"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/applist"
)

func TestTheWorstAppsComeFirstAndUnknownIsNeitherDownNorHealthy(t *testing.T) {
	in := func(region string, healthy, failing uint32) applist.Part {
		return applist.Part{Region: region, Count: &apphealth.Count{Healthy: healthy, Failing: failing}}
	}
	silent := applist.Part{Region: "nrt", AtLeast: 4, Silent: true}
	list := applist.List{Apps: applist.Rank(map[string][]applist.Part{
		"a": {{Region: "ams", Count: &apphealth.Count{OutOfService: 2}}},
		"b": {in("ams", 2, 0)},
		"c": {{Region: "ams", Count: &apphealth.Count{Healthy: 2, Starting: 2}}},
		"d": {in("ams", 2, 0), silent},
		"e": {{Region: "old", AtLeast: 1}},
		"f": {in("ams", 1, 1)},
		"g": {in("ams", 99, 0), in("fra", 1, 2)},
		"h": {in("ams", 0, 2), silent},
		"i": {silent},
		"j": {in("ams", 0, 2)},
	}, strings.Compare)}
	for q, want := range map[applist.Query]string{
		{Limit: 10}: "j down ams, i unreachable nrt, h short ams, g short fra, f degraded ams, e unknown old, d unknown nrt, " +
			"c starting ams, b healthy ams, a out_of_service ams",
		{Offset: 1, Limit: 1}:                        "i unreachable nrt, more",
		{Status: applist.Short, Offset: 1, Limit: 1}: "g short fra",
		{Name: "b", Limit: 1}:                        "b healthy ams",
		{Offset: 99, Limit: 1}:                       "",
	} {
		var got []string
		page := list.Page(q)
		for _, app := range page.Apps {
			got = append(got, app.Name+" "+string(app.Status)+" "+app.Regions[0].Region)
		}
		if page.More {
			got = append(got, "more")
		}
		if diff := cmp.Diff(want, strings.Join(got, ", ")); diff != "" {
			t.Errorf("%+v (-want +got):\n%s", q, diff)
		}
	}
}

func TestAnAppWhoseRequestsFailIsNotHealthy(t *testing.T) {
	shared := &applist.List{Apps: []applist.App{
		{Name: "db", Status: applist.Down}, {Name: "blog", Status: applist.Healthy}, {Name: "shop", Status: applist.Healthy},
	}}
	var got []string
	for _, app := range shared.WithFailing(map[string]bool{"db": true, "shop": true}).Apps {
		got = append(got, app.Name+" "+string(app.Status))
	}
	if diff := cmp.Diff([]string{"db down", "shop requests_fail", "blog healthy"}, got); diff != "" {
		t.Error(diff)
	}
	if last := shared.Apps[2]; last.Name != "shop" || last.Status != applist.Healthy {
		t.Errorf("the shared list has changed: %+v", shared.Apps)
	}
}
