package route_test

import (
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

func TestAWithdrawnTypoAbroadCostsTheHomeNothing(t *testing.T) {
	e := newEdge(t)
	e.see("fra blogg a.x")
	e.see()
	e.see("iad blog a.x idle")
	e.want("a.x blog")
	e.wantAlarms()
}

func TestTheHomeWinsWithItsFirstHealthyMachineAndKeepsWhatItHasWon(t *testing.T) {
	for _, tc := range []struct{ foreign, home, url, reason, withdrawn string }{
		{"a.x", "a.x", "a.x", "taken", "503"},
		{"a.x/api", "a.x", "a.x/api", "host-of-home", "far"},
		{"a.x", "*.x", "a.x", "host-of-home", "far"},
		{"a.x", "a.x/api", "a.x/api", "", "503"},
		{"a.x", "*.x/api", "a.x/api", "", "far"},
		{"*.x", "a.x/api", "a.x/api", "", "503"},
	} {
		t.Run(tc.home+" against "+tc.foreign, func(t *testing.T) {
			foreign := "fra far " + tc.foreign
			home := "iad web " + tc.home
			e := newEdge(t)
			if tc.foreign == "*.x" {
				e.decide(tc.foreign, "far", "")
			}
			e.see(foreign)
			e.see(foreign, home+" idle")
			e.want(tc.url + " far")
			e.wantAlarms("web not-healthy far")
			for _, claim := range []string{home, home + " idle"} {
				e.see(foreign, claim)
				e.want(tc.url + " web")
				if tc.reason == "" { // the foreign route keeps the rest of the host
					e.want("a.x/other far")
					e.wantAlarms()
				} else {
					e.wantAlarms("far " + tc.reason + " web")
				}
			}
			e.see(foreign)
			e.want(tc.url + " " + tc.withdrawn)
		})
	}
}

func TestAnAppThatComesHomeWaitsForNothing(t *testing.T) {
	e := newEdge(t)
	e.see("fra web a.x")
	e.see("fra web a.x", "iad web a.x idle")
	e.want("a.x web")
	e.wantAlarms()
}

func TestAFailedDeployWithAWiderLabelLeavesTheAppItsForeignRoute(t *testing.T) {
	for foreign, home := range map[string]string{"a.x": "*.x", "a.x/api": "a.x"} {
		e := newEdge(t)
		e.see("fra web " + foreign)
		e.see("fra web "+foreign, "iad web "+home+" idle")
		e.see("fra web " + foreign)
		e.want(foreign + " web")
		e.wantAlarms()
	}
}

func TestAcceptedRoutesStayBelowThoseOfTheHome(t *testing.T) {
	foreign := []string{"fra api a.x/api", "fra tenant b.x"}
	e := newEdge(t)
	e.see(foreign...)
	e.decide("a.x/api", "api", "")
	e.decide("b.x", "tenant", "")
	e.see(append(foreign, "iad web a.x", "iad web *.x", "iad docs *.x/docs")...)
	e.want("a.x web", "a.x/api api", "b.x tenant", "b.x/docs tenant")
	e.wantAlarms()
	e.decide("a.x/api", "api2", "")
	e.want("a.x/api api")
}

func TestARenameMovesARouteOfTheHomeOnlyWhenItReachesTheHome(t *testing.T) {
	for _, home := range []string{"", "iad"} {
		e := newEdge(t)
		e.see("iad old a.x")
		e.decide("a.x", "new", home)
		for _, claims := range [][]string{
			{"iad old a.x", "fra new a.x"},
			{"iad old a.x"},
			{"iad old a.x idle", "fra new a.x"},
			{"iad old a.x", "fra new a.x", "iad new a.x idle"},
		} {
			e.see(claims...)
			e.want("a.x old")
			e.wantAlarms()
		}
		e.see("iad old a.x", "fra new a.x", "iad new a.x")
		e.want("a.x new")
	}
}

func TestARouteThatTheHomeGivesUpGoesToTheAcceptedAppUntilTheHomeReturns(t *testing.T) {
	e := newEdge(t)
	e.see("iad old a.x", "fra new a.x")
	e.decide("a.x", "new", "iad")
	e.see("fra new a.x")
	e.want("a.x new")
	e.see("iad old a.x", "fra new a.x")
	e.want("a.x old")
}

func TestARenameThatIsRolledBackOnlyAtHomeSendsNoRequestAbroad(t *testing.T) {
	e := newEdge(t)
	e.see("iad old a.x")
	e.decide("a.x", "new", "")
	for range 2 {
		e.see("iad new a.x", "fra new a.x")
		e.want("a.x new")
		e.see("iad old a.x idle", "fra new a.x")
		e.want("a.x new")
		e.see("iad old a.x", "fra new a.x")
		e.want("a.x old")
		e.wantAlarms()
	}
}

func TestAnAppThatIsConfirmedAgainstARivalStillFailsOver(t *testing.T) {
	e := newEdge(t)
	e.see("iad web a.x")
	e.see("iad web a.x", "iad staging a.x", "fra web a.x")
	e.decide("a.x", "web", "")
	e.wantAlarms()
	e.see("iad staging a.x", "fra web a.x")
	e.want("a.x web")
	e.wantAlarms("staging taken web") // the operator has not seen it go abroad
	e.decide("a.x", "web", "iad")
	e.wantAlarms()
	e.decide("a.x", "staging", "iad")
	e.want("a.x staging")
}

func TestAConfirmedAppFailsOverAtAnEdgeThatIsAddedLater(t *testing.T) {
	e := newEdge(t)
	e.decide("a.x", "web", "")
	e.see("iad web a.x", "iad staging a.x", "fra web a.x")
	e.see("iad staging a.x", "fra web a.x")
	e.want("a.x web")
	e.wantAlarms("staging taken web")
}

func TestARenamedAppYieldsOnlyToItsOldName(t *testing.T) {
	for _, between := range []string{"iad old a.x", "fra new a.x"} { // in the second case, old stops before new starts
		e := newEdge(t)
		e.see("iad old a.x")
		e.decide("a.x", "new", "")
		e.see(between)
		e.see("iad new a.x", "fra new a.x")
		e.see("iad mistake a.x", "fra new a.x")
		e.want("a.x new")
		e.wantAlarms("mistake taken new")
		e.see("iad mistake a.x", "iad old a.x", "fra new a.x")
		e.want("a.x old")
	}
}

func TestAClaimThatTakesNoURLFromAnotherRegionNeedsNoHealthyMachine(t *testing.T) {
	e := newEdge(t)
	claims := []string{"fra far *.x", "fra api a.y/api"}
	e.see(claims...)
	e.decide("*.x", "far", "")
	e.decide("a.y/api", "api", "")
	claims = append(claims, "iad web a.x")
	e.see(claims...)
	e.see(append(claims, "iad docs a.x/docs idle", "iad web a.y idle")...)
	e.want("a.x/docs docs", "a.y web", "a.y/api api")
	e.wantAlarms()
}

func TestOnlyAnAcceptedForeignWildcardServesTheRestOfAHostName(t *testing.T) {
	e := newEdge(t)
	stored := route.Route{Pattern: route.Pattern{Host: "*.x"}, App: "far", Service: "http", Protocol: "http", Region: "fra"}
	e.table = route.NewTable("iad", []route.Route{stored}, nil)
	e.see("iad api a.x/api", "fra far *.x")
	e.want("a.x 404", "a.x/api api", "b.x far")
	e.decide("*.x", "far", "")
	e.want("a.x far", "a.x/api api")
}

func TestAVacantRouteOfTheHomeOpensNoOtherPathToAForeignClaim(t *testing.T) {
	foreign := []string{"fra wide a.x", "fra beside a.x/blog", "fra below a.x/api/v2"}
	e := newEdge(t)
	e.see(append(foreign, "iad api a.x/api")...)
	e.see(foreign...)
	e.want("a.x 404", "a.x/blog 404", "a.x/api 503", "a.x/api/v2 below")
	e.see(append(foreign, "iad api a.x/api idle")...)
	e.want("a.x 404", "a.x/blog 404", "a.x/api api", "a.x/api/v2 api")
}

func TestARouteThatHasFollowedItsAppAbroadStays(t *testing.T) {
	home := []string{"iad web a.x", "iad wide *.x", "iad docs *.x/docs"}
	abroad := append(home, "fra api a.x/api", "fra pay b.x")
	e := newEdge(t)
	e.see(append(home, "iad api a.x/api", "iad pay b.x")...)
	e.see(abroad...)
	for range 3 { // it restarts just as a day ends
		e.wait(route.KeepFor - 2*time.Second)
		e.see(home...)
		e.wait(time.Second)
		e.want("a.x/api 503", "b.x 503")
		if next := route.NextExpiry(e.table, e.Now); !next.After(e.Now) {
			t.Errorf("the next expiry is at %v, which is past", next)
		}
		e.see(abroad...)
		e.want("a.x/api api", "b.x pay", "b.x/docs pay")
		e.wantAlarms()
	}
	e.see(append(abroad, "iad api2 a.x/api idle")...)
	e.want("a.x/api api")
	e.see(append(abroad, "iad api2 a.x/api")...)
	e.want("a.x/api api2")
}

func TestAnotherRegionDoesNotProlongAVacantRouteOfTheHome(t *testing.T) {
	e := newEdge(t)
	e.see("iad shop a.x", "fra shop a.x")
	e.see("iad shop-v2 a.x", "fra shop a.x")
	end := e.Now.Add(route.KeepFor)
	e.wait(23 * time.Hour)
	e.see("iad shop-v2 a.x", "fra shop-v2 a.x")
	e.want("a.x 503")
	if got := route.NextExpiry(e.table, e.Now); !got.Equal(end) {
		t.Errorf("it expires at %v, want %v", got, end)
	}
	e.wait(end.Sub(e.Now))
	e.want("a.x shop-v2")
	e.wantAlarms()
}

var (
	somePatterns = []string{"a.x", "a.x/1", "a.x/1/2", "b.x", "b.x/1", "*.x", "*.x/1", "*.x/1/2"}
	someURLs     = []string{"a.x", "a.x/1", "a.x/1/2", "b.x", "b.x/1", "b.x/1/2", "c.x", "c.x/1", "c.x/1/2"}
)

// patternsOf returns the patterns that include a URL, the most specific first.
func patternsOf(url string) (out []string) {
	for _, text := range []string{url, "*" + url[1:]} {
		out = append(out, text)
		for strings.Contains(text, "/") {
			text = path.Dir(text)
			out = append(out, text)
		}
	}
	return out
}

// history plays random events at one edge. The home runs one app for each of some patterns.
type history struct {
	*edge
	random   *rand.Rand
	apps     map[string]string // of the home, by pattern
	home     map[string]string // the claims that have arrived, by pattern
	won      map[string]bool   // patterns that have had a healthy machine
	accepted map[string]bool
	left     map[string]time.Time // when the home withdrew its claim, by pattern
	former   map[string]string    // the app of that claim, whose route may have followed it abroad
	foreign  []string
}

func (h *history) pick(texts ...string) string { return texts[h.random.IntN(len(texts))] }

func (h *history) step() {
	pattern := h.pick(somePatterns...)
	switch h.random.IntN(11) {
	case 0:
		app := h.pick("p", "q", "r", "")
		h.accepted[pattern] = h.accepted[pattern] || app != ""
		h.decide(pattern, app, h.pick("", "iad"))
	case 1:
		h.wait(time.Duration(h.random.IntN(30)) * time.Hour)
	case 2, 3, 4, 5:
		h.claimAtHome(pattern, h.random.IntN(2) == 0)
	case 6:
		h.replaceAtHome(pattern)
	default:
		h.foreign = randomClaims(h.random, "ord", "fra")
		for i := range h.foreign {
			h.foreign[i] += h.pick("", "", " idle")
		}
	}
	h.show()
}

// replaceAtHome withdraws a claim. The next app claims the pattern after a day at the earliest.
func (h *history) replaceAtHome(pattern string) {
	if h.home[pattern] == "" || h.Starting {
		return
	}
	delete(h.home, pattern)
	delete(h.won, pattern)
	h.former[pattern] = h.apps[pattern]
	h.apps[pattern] = h.pick("p", "q", "r")
	h.left[pattern] = h.Now.Add(time.Second) // when show tells the edge
}

func (h *history) isKept(pattern string) bool { return h.Now.Sub(h.left[pattern]) < route.KeepFor }

func (h *history) claimAtHome(pattern string, healthy bool) {
	if h.apps[pattern] == "" || h.isKept(pattern) {
		return
	}
	h.home[pattern] = "iad " + h.apps[pattern] + " " + pattern
	h.won[pattern] = h.won[pattern] || healthy
	if !healthy {
		h.home[pattern] += " idle"
	}
}

func (h *history) show() {
	claims := slices.Concat(slices.Sorted(maps.Values(h.home)), h.foreign)
	h.random.Shuffle(len(claims), func(i, j int) { claims[i], claims[j] = claims[j], claims[i] })
	h.see(claims...)
}

// owner returns the app of the home that must answer a URL, or "" if the rules leave that open.
func (h *history) owner(url string) string {
	got, _ := h.table.Match(url[:3], url[3:])
	for _, pattern := range patternsOf(url) {
		switch {
		case h.won[pattern]:
			return h.apps[pattern]
		case h.home[pattern] != "" && got.Region == h.Home:
			return "" // its machines have never been healthy
		case (h.accepted[pattern] || h.isKept(pattern) || got.App == h.former[pattern]) && got.String() == pattern:
			return ""
		}
	}
	return ""
}

// Each edge is checked against the same apps, so the edges agree on the URLs of the home.
func TestTheHomesURLsLeadToItsAppsWhateverOtherRegionsClaim(t *testing.T) {
	for seed := range seeded.Range(t, 200) {
		h := &history{
			edge: newEdge(t), random: rand.New(rand.NewPCG(seed, 0)), apps: map[string]string{}, home: map[string]string{},
			won: map[string]bool{}, accepted: map[string]bool{}, left: map[string]time.Time{}, former: map[string]string{},
		}
		for range 1 + h.random.IntN(4) {
			h.apps[h.pick(somePatterns...)] = h.pick("p", "q", "r")
		}
		for step := range 60 {
			h.Starting = step < 5 && seed%2 == 1
			h.step()
			h.check(seed)
		}
		for pattern := range h.apps { // in any order
			h.claimAtHome(pattern, true)
		}
		h.show()
		h.check(seed)

		h.table = &route.Table{} // a new edge has the same decisions, but no history
		h.show()
		h.check(seed)
	}
}

// Edges are added at any time after the acceptance, while a rival in the home comes and goes.
func TestOldAndNewEdgesKeepAConfirmedAppAgainstARival(t *testing.T) {
	for seed := range seeded.Range(t, 50) {
		random := rand.New(rand.NewPCG(seed, 0))
		first := newEdge(t)
		first.see("iad web a.x")
		first.decide("a.x", "web", "")
		edges := []*edge{first}
		for range 10 {
			claims := []string{"fra web a.x"}
			for _, claim := range []string{"iad web a.x", "iad staging a.x"} {
				if random.IntN(2) == 0 {
					claims = append(claims, claim)
				}
			}
			if slices.Contains(claims, "iad web a.x") {
				edges = append(edges, &edge{t: t, table: &route.Table{}, Edge: first.Edge})
			}
			for _, e := range edges {
				e.see(claims...)
				e.want("a.x web")
			}
			if t.Failed() {
				t.Fatalf("seed %d: %q", seed, claims)
			}
		}
	}
}

func (h *history) check(seed uint64) {
	h.t.Helper()
	for _, url := range someURLs {
		got, _ := h.table.Match(url[:3], url[3:])
		if want := h.owner(url); want != "" && (h.answer(url) != want || got.SkipsHome) {
			h.t.Fatalf("seed %d: %s leads to %#v, want %s at home\nclaims: %q, %q", seed, url, got, want, h.home, h.foreign)
		}
	}
	for _, site := range h.table.Sites() {
		samePath := func(a, b route.Route) bool { return a.Path == b.Path }
		if len(slices.CompactFunc(slices.Clone(site.Routes), samePath)) != len(site.Routes) {
			h.t.Fatalf("seed %d: %s has a path twice: %v", seed, site.Host, site.Routes)
		}
	}
}

// The method wait checks the result.
func TestOneCallDecidesEverything(t *testing.T) {
	for seed := range seeded.Range(t, 100) {
		h := &history{edge: newEdge(t), random: rand.New(rand.NewPCG(seed, 0))}
		var claims []string
		for range 30 {
			switch h.random.IntN(8) {
			case 0:
				h.decide(h.pick(somePatterns...), h.pick("p", "q", "r", ""), "")
			case 1:
				h.wait(time.Duration(h.random.IntN(30)) * time.Hour)
			default:
				claims = slices.DeleteFunc(claims, func(string) bool { return h.random.IntN(3) == 0 })
				for _, c := range randomClaims(h.random, "iad", "ord", "fra") {
					claims = append(claims, c+h.pick("", " idle"))
				}
				h.see(claims...)
			}
		}
	}
}

// Two edges see the same rename, but one of them misses some of its steps.
func TestARenameSendsNoRequestAbroadThatTheHomeCouldServe(t *testing.T) {
	for seed := range seeded.Range(t, 200) {
		random := rand.New(rand.NewPCG(seed, 0))
		edges := []*edge{newEdge(t), newEdge(t)}
		for _, e := range edges {
			e.see("iad old a.x")
			e.decide("a.x", "new", "")
		}
		for range 20 {
			claims := []string{"iad old a.x"}
			for _, claim := range []string{"iad new a.x", "fra old a.x", "ord other a.x", "ord new a.x/1"} {
				if random.IntN(2) == 0 {
					claims = append(claims, claim)
				}
			}
			want := "a.x old"
			if slices.Contains(claims, "iad new a.x") {
				want = "a.x new"
			}
			for _, e := range edges[:1+random.IntN(2)] {
				e.see(append(claims, "fra new a.x")...)
				e.want(want)
			}
			if t.Failed() {
				t.Fatalf("seed %d: %q", seed, claims)
			}
		}
	}
}
