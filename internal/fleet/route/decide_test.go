package route_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

// edge is an edge in iad, which prefers ord to fra.
type edge struct {
	route.Edge
	t      testing.TB
	table  *route.Table
	claims []route.Claim
}

func newEdge(t testing.TB) *edge {
	return &edge{t: t, table: &route.Table{}, Edge: route.Edge{
		Home: "iad", Now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC),
		Distance:   func(region string) int { return slices.Index([]string{"iad", "ord", "fra"}, region) },
		RunsAtHome: func(string) bool { return false },
	}}
}

// see replaces the claims, each written as "REGION APP LABEL [idle]".
func (e *edge) see(claims ...string) {
	e.t.Helper()
	e.claims = nil
	for _, text := range claims {
		words := strings.Fields(text)
		label, err := route.ParseLabel(words[2])
		if err != nil {
			e.t.Fatal(err)
		}
		e.claims = append(e.claims, route.Claim{Label: label, Protocol: "http", Region: words[0], App: words[1], Idle: len(words) > 3})
	}
	e.wait(time.Second)
}

func (e *edge) wait(d time.Duration) {
	e.t.Helper()
	e.Now = e.Now.Add(d)
	e.table = route.Decide(e.table, e.claims, e.Edge)
	if again := route.Decide(e.table, e.claims, e.Edge); again != e.table {
		e.t.Fatalf("the same claims give another table:\n%v\n%s", e.claims, cmp.Diff(e.table, again, cmp.AllowUnexported(route.Table{})))
	}
}

func (e *edge) decide(pattern, app, home string) {
	e.t.Helper()
	p, _ := route.ParsePattern(pattern)
	e.Decisions = append(e.Decisions, route.Decision{Pattern: p, App: app, Home: home, At: e.Now})
	e.wait(time.Second)
}

// answer returns the app of a URL and its service if that is not http, or else the status.
func (e *edge) answer(url string) string {
	host, path, _ := strings.Cut(url, "/")
	r, found := e.table.Match(host, "/"+path)
	switch {
	case !found:
		return "404"
	case r.Vacant():
		return "503"
	}
	return strings.TrimSuffix(r.App+"="+r.Service, "=http")
}

// want checks answers, each written as "URL ANSWER".
func (e *edge) want(answers ...string) {
	e.t.Helper()
	for _, text := range answers {
		url, want, _ := strings.Cut(text, " ")
		if got := e.answer(url); got != want {
			e.t.Errorf("%s: got %s, want %s", url, got, want)
		}
	}
}

// wantAlarms checks the refusals that are not decided, each written as "APP REASON HOLDER".
func (e *edge) wantAlarms(want ...string) {
	e.t.Helper()
	var got []string
	for _, r := range e.table.Refusals() {
		if !r.Decided {
			got = append(got, fmt.Sprint(r.App, " ", r.Reason, " ", r.Holder.App))
		}
	}
	if !slices.Equal(got, want) {
		e.t.Errorf("refused: got %q, want %q", got, want)
	}
}

func TestTheLongestMatchWinsByWholeSegments(t *testing.T) {
	e := newEdge(t)
	e.see("iad web a.x", "iad api a.x/api", "iad any *.x", "iad docs *.x/docs", "iad part b.x/api")
	e.want(
		"a.x web", "A.X.:443/api api", "a.x/api/ api", "a.x/apix web", "a.x/API web", "a.x//api api", "a.x/%61pi api",
		"a.x/api/../b web", "a.x/../api/b api", "a.x/docs web",
		"c.x any", "c.x/docs/1 docs", "b.x/api part", "b.x any", "b.x/docs docs", "x 404", ".x 404", "d.c.x 404",
	)
}

func TestARouteOutlivesItsMachinesForADay(t *testing.T) {
	e := newEdge(t)
	e.see("iad web a.x", "iad api a.x/api")
	e.see("iad web a.x", "iad other a.x/api")
	if got := route.NextExpiry(e.table, e.Now); !got.Equal(e.Now.Add(route.KeepFor)) {
		t.Errorf("it expires at %v", got)
	}
	e.wait(route.KeepFor - time.Second)
	e.want("a.x/api 503", "a.x web")
	e.wantAlarms("other taken api")
	e.wait(time.Second)
	e.want("a.x/api other")
	e.wantAlarms()
}

func TestAnAppThatWidensItsLabelKeepsItsURLs(t *testing.T) {
	e := newEdge(t)
	e.see("iad web a.x", "iad web b.x=admin", "iad old c.x", "iad web a.y/v1", "iad web a.z")
	e.see("iad web *.x", "iad api *.x/api", "iad web a.y", "fra web *.z")
	e.want("a.x web", "a.x/api web", "a.y/v1 web", "b.x 503", "c.x 503", "a.z 503")
	e.wait(route.KeepFor)
	e.want("a.x web", "a.x/api api", "a.y/v1 web")
}

func TestAFreeRouteGoesByRegionAndThenByName(t *testing.T) {
	e := newEdge(t)
	e.see("fra a a.x", "fra a b.x/login", "ord c a.x", "iad z b.x", "ord b a.x")
	e.want("a.x b", "b.x/login z")
	e.see("ord a a.x", "ord b a.x")
	e.want("a.x b")
}

func TestAForeignPathNeedsAnOperator(t *testing.T) {
	e := newEdge(t)
	e.see("iad web a.x", "fra api a.x/api", "fra web a.x/same")
	e.want("a.x/api web")
	e.wantAlarms("api host-of-home web")
	e.decide("a.x/api", "api", "ord")
	e.want("a.x/api web")
	e.decide("a.x/api", "api", "iad")
	e.want("a.x/api api")
	e.wantAlarms()
	e.decide("a.x/api", "", "")
	e.want("a.x/api web")
	e.decide("a.x/api", "web", "")
	e.want("a.x/api web")
	e.wantAlarms()
}

func TestAnAppThatIsAcceptedInAdvanceTakesOverOnceItServes(t *testing.T) {
	e := newEdge(t)
	e.see("iad old a.x")
	e.decide("a.x", "new", "")
	e.want("a.x old")
	e.see("iad old a.x", "iad new a.x idle")
	e.want("a.x old")
	e.wantAlarms()
	e.see("iad old a.x", "iad new a.x")
	e.want("a.x new")
	e.wantAlarms()
	e.see("iad old a.x")
	e.want("a.x 503")
	e.wantAlarms("old taken new")
}

func TestARemovalEndsOnlyARouteThatIsVacantAtThatMoment(t *testing.T) {
	e := newEdge(t)
	e.see("iad pay a.x", "iad wide *.x")
	e.decide("a.x", "", "")
	e.want("a.x pay")
	e.see("iad wide *.x") // a restart
	e.want("a.x 503")
	e.decide("a.x", "", "")
	e.want("a.x wide")
	e.see("iad next a.x")
	e.see()
	e.want("a.x 503")
}

func TestANewForeignWildcardNeedsAnOperator(t *testing.T) {
	e := newEdge(t)
	e.see("fra preview *.x")
	e.want("www.x 404")
	e.wantAlarms("preview wildcard ")
	e.decide("*.x", "preview", "iad")
	e.want("www.x preview")
	e.wantAlarms()
	e.Decisions = nil // the global nodes have lost it
	e.wait(2 * route.KeepFor)
	e.want("www.x preview")
	e.decide("*.x", "", "")
	e.want("www.x 404")
}

func TestAWildcardThatIsNotNewOrNotForeignNeedsNoOperator(t *testing.T) {
	e := newEdge(t)
	stored := route.Route{Pattern: route.Pattern{Host: "*.x"}, App: "old", Service: "http", Protocol: "http", Region: "fra"}
	e.table = route.NewTable("iad", []route.Route{stored}, nil)
	e.see("fra old *.x", "iad web *.y")
	e.see("fra old *.x", "fra web *.y")
	e.wait(2 * route.KeepFor)
	e.want("a.x old", "a.y web")
	e.wantAlarms()

	homeless := newEdge(t)
	homeless.Home = ""
	homeless.see("fra web *.x")
	homeless.want("a.x web")
}

func TestARouteFailsOverOnlyToTheSameService(t *testing.T) {
	e := newEdge(t)
	e.see("iad web a.x")
	e.see("fra web a.x=admin")
	e.want("a.x 503")
	e.see("fra web a.x")
	e.want("a.x web")
	e.see("fra web a.x", "iad web a.x=admin")
	e.want("a.x web=admin")
}

func TestARegionThatTheEdgeMayNotUseKeepsNoVacantRoute(t *testing.T) {
	e := newEdge(t)
	e.see("fra gone a.x", "ord gone b.x", "fra web c.x", "iad gone d.x")
	e.see("fra web c.x")
	e.want("a.x 503")
	e.MayUse = func(region string) bool { return region != "fra" }
	e.see("ord web c.x")
	e.want("a.x 404", "b.x 503", "c.x web", "d.x 503")
}

func TestAHostNameStaysTheHomesForADay(t *testing.T) {
	e := newEdge(t)
	e.see("iad web a.x")
	e.see("fra web a.x", "fra api a.x/api")
	e.want("a.x/api web")
	e.wait(route.KeepFor)
	e.want("a.x/api api")
}

func TestAnEdgeServesOnlyItsDomains(t *testing.T) {
	e := newEdge(t)
	e.see("iad web a.x", "iad web b.a.x", "iad web ba.x", "iad web *.x")
	e.Domains = []string{"a.x"}
	e.wait(0)
	e.want("a.x web", "b.a.x web", "ba.x 404")
	e.wantAlarms()
}

func manyClaims(n int) (claims []string) {
	for i := range n {
		claims = append(claims, fmt.Sprintf("fra app%d h%d.x", i, i))
	}
	return claims
}

func TestAFloodOfRoutesCostsOnlyItsRegion(t *testing.T) {
	e := newEdge(t)
	flood := manyClaims(route.MaxOfRegion)
	e.see(flood...)
	e.see(append(flood, "fra late a.x", "ord web z.x")...)
	e.want("a.x 404", "z.x web", "h9999.x app9999")
	e.wantAlarms("late too-many ")
}

func TestAWildcardHasALimitOfPathsAndItsVacantOneMakesRoom(t *testing.T) {
	var paths []string
	for i := range route.MaxOfWildcard {
		paths = append(paths, fmt.Sprint("iad web *.x/p", i))
	}
	e := newEdge(t)
	e.see(append(paths, "iad gone a.y")...)
	e.see(append(paths, "iad late *.x/a")...)
	e.want("a.x/a 404", "a.y 503")
	e.wantAlarms("late too-many ")
	e.see(append(paths[1:], "iad late *.x/a")...)
	e.want("a.x/a late", "a.x/p0 404", "a.y 503")
}

func randomClaims(random *rand.Rand, regions ...string) (claims []string) {
	pick := func(texts ...string) string { return texts[random.IntN(len(texts))] }
	for range random.IntN(6) {
		claims = append(claims, pick(regions...)+pick(" p ", " q ", " r ")+pick("a.x", "b.x", "*.x")+pick("", "/1", "/1/2")+pick("", "", "=admin"))
	}
	return claims
}

func TestNoLaterForeignLabelChangesAHostNameOfTheHome(t *testing.T) {
	for seed := range seeded.Range(t, 500) {
		random := rand.New(rand.NewPCG(seed, 0))
		home := randomClaims(random, "iad")
		alone := newEdge(t)
		alone.see(home...)
		e := newEdge(t)
		for range 5 {
			claims := slices.Concat(home, randomClaims(random, "ord", "fra"))
			random.Shuffle(len(claims), func(i, j int) { claims[i], claims[j] = claims[j], claims[i] })
			e.see(claims...)
			for _, host := range []string{"a.x", "b.x", "c.x"} {
				if alone.answer(host+"/1/2") == "404" {
					continue
				}
				for _, url := range []string{host, host + "/1", host + "/1/2"} {
					if e.answer(url) != alone.answer(url) {
						t.Fatalf("seed %d, %q: %s gives %s, want %s", seed, claims, url, e.answer(url), alone.answer(url))
					}
				}
			}
		}
	}
}

func TestWithinADayOnlyTheHomeTakesARouteAndOnlyFromAnotherRegion(t *testing.T) {
	for seed := range seeded.Range(t, 300) {
		random := rand.New(rand.NewPCG(seed, 0))
		e := newEdge(t)
		for range 10 {
			before := e.table.All()
			e.see(randomClaims(random, "iad", "ord", "fra")...)
			for _, old := range before {
				if winner, _ := e.table.Match(old.Host, old.Path); old.Region != e.Home && winner.Region == e.Home {
					continue
				}
				if !slices.ContainsFunc(e.table.All(), func(r route.Route) bool { return r.Pattern == old.Pattern && r.App == old.App }) {
					t.Fatalf("seed %d: app %s has lost %v", seed, old.App, old.Pattern)
				}
			}
		}
	}
}

func BenchmarkDecide(b *testing.B) {
	e := newEdge(b)
	e.see(manyClaims(2000)...)
	b.ReportAllocs()
	for b.Loop() {
		route.Decide(e.table, e.claims, e.Edge)
	}
}
