package routeview_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
)

// edgeOf returns an edge in iad that sees claims of the form "REGION APP LABEL".
func edgeOf(name string, lines ...string) routeview.Edge {
	var claims []route.Claim
	for _, line := range lines {
		w := strings.Fields(line)
		claims = append(claims, route.ClaimsOf(w[0], w[1], w[2:], []endpoint.Service{{Port: 80}, {Name: "admin", Port: 81}})...)
	}
	return routeview.Edge{Name: name, Home: "iad", Table: route.Decide(&route.Table{}, claims, route.Edge{
		Home: "iad", RunsAtHome: func(string) bool { return false },
		Distance: func(region string) int { return int(endpoint.Place{Home: "iad"}.Distance(region, "")) },
	})}
}

func match(t *testing.T, text string, edges ...routeview.Edge) routeview.Match {
	u, err := routeview.ParseURL(text)
	if err != nil {
		t.Fatal(err)
	}
	return routeview.Tables{Sources: routeview.Sources{Edges: edges}}.Match(u)
}

func TestAURLHasARouteOrAReason(t *testing.T) {
	e := edgeOf("e1", "iad api a.x/api", "fra rival a.x/admin")
	e.Domains = []string{"x"}
	for text, want := range map[string]string{
		"http://A.X.:80//x/../api?y": "app api", "a.x/api?to=http://b": "app api", "a.x/%2561pi": "404",
		"a.x/apix": "nearest routes are a.x/api", "a.x/admin/1": "app rival is refused", "a.y": "proxy.domains allows only x",
	} {
		if got := match(t, text, e).Because; !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
	if got := match(t, "a.x", routeview.Edge{Error: "silent"}).Because; strings.Contains(got, "404") {
		t.Errorf("without an answer: %q", got)
	}
}

func TestEdgesThatDisagreeAreNamed(t *testing.T) {
	limited := edgeOf("limited")
	limited.Domains = []string{"y"}
	m := match(t, "a.x", edgeOf("e1", "iad old a.x"), edgeOf("e2", "iad web a.x"), edgeOf("e3", "iad web a.x"), edgeOf("e4"),
		limited, routeview.Edge{Name: "silent", Error: "silent"})
	if m.Route.App != "web" || !slices.Equal(m.Route.Differs, []string{"e1", "e4"}) || len(m.Others) != 1 || m.Others[0].App != "old" {
		t.Errorf("%+v, %+v", m.Route, m.Others)
	}
}

func TestManyRefusalsRaiseFewAlarms(t *testing.T) {
	lines := []string{"iad web *.x"}
	for i := range 100 {
		lines = append(lines, fmt.Sprintf("fra preview p%d.x", i))
	}
	got := routeview.Findings("iad", edgeOf("e1", lines...).Table.Refusals())
	if len(got) != routeview.MaxFindings+1 || got[routeview.MaxFindings].Cause != alarm.RoutesRefused {
		t.Error(got)
	}
}

func TestNoStepThatKeepsARouteAcceptsTheClaim(t *testing.T) {
	got := routeview.Findings("iad", edgeOf("e1", "iad web a.x", "fra web a.x/admin=admin").Table.Refusals())
	if len(got) != 1 || strings.Contains(got[0].Text, "To keep") {
		t.Error(got)
	}
}

func TestAnAlarmOffersAnAcceptanceOnlyIfThatMovesTheRoute(t *testing.T) {
	vacant := route.Route{Pattern: route.Pattern{Host: "a.x"}, App: "old", Region: "iad", VacantSince: time.Now()}
	against := func(region, app string) route.Refusal {
		claim := route.Claim{Label: route.Label{Pattern: vacant.Pattern, Service: "http"}, App: app, Region: region}
		return route.Refusal{Claim: claim, Reason: route.Taken, Holder: vacant}
	}
	for name, tc := range map[string]struct {
		refusals []route.Refusal
		offers   bool
	}{
		"a rival at home":          {edgeOf("e1", "iad a a.x", "iad rival a.x").Table.Refusals(), true},
		"two foreign rivals":       {edgeOf("e1", "fra a a.x", "ord rival a.x").Table.Refusals(), true},
		"a foreign path":           {edgeOf("e1", "iad a a.x", "fra rival a.x/1").Table.Refusals(), true},
		"a route of the home":      {edgeOf("e1", "iad a a.x", "fra rival a.x").Table.Refusals(), false},
		"a vacant route":           {[]route.Refusal{against("fra", "rival")}, true},
		"one that the home claims": {[]route.Refusal{against("fra", "rival"), against("iad", "a")}, false},
	} {
		text := routeview.Findings("iad", tc.refusals)[0].Text
		if strings.Contains(text, " rival --home iad") != tc.offers || !strings.Contains(text, "edges of iad") {
			t.Errorf("%s: %s", name, text)
		}
	}
}

func TestAClaimThatWaitsForAHealthyMachineIsExplainedWithoutAnAlarm(t *testing.T) {
	e := edgeOf("e1", "fra far a.x")
	holder := e.Table.All()[0]
	claim := route.Claim{Label: route.Label{Pattern: holder.Pattern, Service: "http"}, App: "web", Region: "iad"}
	e.Table = route.NewTable("iad", e.Table.All(), []route.Refusal{{Claim: claim, Reason: route.NotHealthy, Holder: holder}})
	if got := routeview.Findings("iad", e.Table.Refusals()); len(got) > 0 {
		t.Error(got)
	}
	if got := match(t, "a.x", e).Refused; len(got) != 1 || len(got[0].Steps) > 0 || !strings.Contains(got[0].Because, "first healthy machine") {
		t.Error(got)
	}
}

func TestAURLHasOnlyTheRefusalsThatKeepItFromAnApp(t *testing.T) {
	e := edgeOf("e1", "iad api a.x/api", "fra web a.x")
	for url, want := range map[string]int{"a.x/api": 0, "a.x/other": 1} {
		if got := match(t, url, e).Refused; len(got) != want {
			t.Errorf("%s: %v", url, got)
		}
	}
}

func TestAVacantRouteOfTheHomeThatShutsOutAForeignAppIsCriticalUntilItIsRemoved(t *testing.T) {
	far := route.ClaimsOf("fra", "far", []string{"a.x", "b.y/2"}, []endpoint.Service{{Port: 80}})
	edge := route.Edge{Home: "iad", Now: time.Unix(1, 0), RunsAtHome: func(string) bool { return false }, Distance: func(string) int { return 0 }}
	table := route.Decide(edgeOf("e1", "iad typo a.x", "iad other b.y/1").Table, far, edge)
	got := routeview.Findings("iad", table.Refusals())
	if len(got) != 2 || got[0].Cause != alarm.RouteVacant || !strings.Contains(got[0].Text, "firebreak route remove a.x --home iad") {
		t.Fatal(got)
	}
	if got[1].Cause != alarm.RouteHostOfHome { // its URL gets 404
		t.Error(got[1])
	}
	edge.Decisions = []route.Decision{{Pattern: route.Pattern{Host: "a.x"}, Home: "iad", At: edge.Now}}
	if r, _ := route.Decide(table, far, edge).Match("a.x", "/"); r.App != "far" {
		t.Errorf("after the removal: %+v", r)
	}
}

func TestForeignWildcardsAreOneNoticeForEachRegion(t *testing.T) {
	var lines []string
	for i := range 2 * routeview.MaxFindings {
		lines = append(lines, fmt.Sprintf("fra preview *.p%02d.x", i))
	}
	got := routeview.Findings("iad", edgeOf("e1", lines...).Table.Refusals())
	if len(got) != 1 || got[0].Cause != alarm.RouteWildcard || !strings.Contains(got[0].Text, "firebreak route accept '*.p00.x' preview --home iad") {
		t.Error(got)
	}
}
