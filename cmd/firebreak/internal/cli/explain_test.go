package cli_test

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// served is a fleet of real nodes: a global node, a router, and regions with
// one worker each.
type served struct {
	*fleet
	workers map[string]*worker // by region
	global  string
	flags   []string // address and certificate for the router
}

func newServed(t *testing.T, regions ...string) *served {
	t.Helper()
	f := newFleet(t)
	g, _ := f.Global("g1")
	s := &served{fleet: f, workers: map[string]*worker{}, global: g.GRPC}
	as := f.as(identity.Operator)
	for _, name := range regions {
		addRegion(t, name+" --generation 1-0000000000000007", words("--node "+g.GRPC, as...)...)
		s.workers[name] = f.worker(name, name+"-1", g.GRPC)
	}
	s.flags = append(f.routerOf(g.GRPC), as...)
	return s
}

// row reports whether a line of a table has cells that begin with the given
// texts.
func row(out string, cells ...string) bool {
	return regexp.MustCompile(`(?m)^` + strings.Join(cells, `.*  +`)).MatchString(out)
}

func TestExplainSaysWhyEachMachineGetsTrafficOrNot(t *testing.T) {
	t.Parallel()
	s := newServed(t, "ams", "iad")
	s.workers["iad"].says("publish good --app web --address 10.0.0.1", 0)
	s.workers["iad"].says("publish bare --app web", 0)
	s.workers["iad"].says("publish bare2 --app web", 0)
	s.workers["ams"].says("publish slow --app web --address 10.0.0.2 --state starting", 0)
	ask := words("explain web", s.flags...)
	lines := [][]string{
		{`\A1 of 4 machines of web get traffic\.\n\nMACHINE`},
		{"good", "iad/iad-1", "routable"}, {"bare", "iad/iad-1", "it has no address"}, {"slow", "ams/ams-1", "its state is starting"},
		{"Machine gets no traffic: iad/iad-1"}, {" *Machine bare, bare2: it has no address."}, {" *To see the machine's state: firebreak machine get bare$"},
		{" *No machine of the app has a port, so clients can find the machines only through DNS A and AAAA records"},
	}
	got := comesTo(t, func(o outcome) bool {
		return ok(o) && !slices.ContainsFunc(lines, func(cells []string) bool { return !row(o.out, cells...) })
	}, ask...)
	if strings.Contains(got.out, "get slow") {
		t.Errorf("a machine that starts needs a person:\n%s", got.out)
	}
	if says("it answered")(got) || says("Router r1")(got) {
		t.Errorf("it prints caveats that do not apply:\n%s", got.out)
	}
	comesTo(t, func(o outcome) bool {
		return row(o.out, "iad", "3", "1", "it answered", ".* ago") && row(o.out, "Router r1 gave this answer. A global node confirmed")
	}, append(ask, "-v")...)
	where := words("where web", s.flags...)
	comesTo(t, hasRow("iad", "3", "live"), where...) // its class says 2
	comesTo(t, says(`"machines":3`), append(where, "--json")...)
	var told struct {
		Complete bool
		Machines []struct {
			ID, Region, Because string
			Routable            bool
		}
		Coverage  map[string]struct{ State string }
		Attention []struct {
			Kind     string
			Commands []string
		}
	}
	comesTo(t, func(o outcome) bool {
		return json.Unmarshal([]byte(o.out), &told) == nil && told.Complete && len(told.Machines) == 4
	}, append(ask, "--json")...)
	if first := told.Machines[0]; first.ID != "good" || first.Region != "iad" || !first.Routable || first.Because != "routable" || told.Coverage["ams"].State != "live" {
		t.Errorf("as JSON: %+v", told)
	}
	if a := told.Attention; len(a) == 0 || a[0].Kind != "machines" || !slices.Equal(a[0].Commands, []string{"firebreak machine get bare"}) {
		t.Errorf("what needs attention: %+v", a)
	}

	got = comesTo(t, func(o outcome) bool { return o.code == exit.NotFound }, words("explain wib", s.flags...)...)
	if !strings.Contains(got.err, "apps with similar names: web") || !strings.Contains(got.err, "kubernetes.namespaces") {
		t.Errorf("an app that is not there: %v", got)
	}

	s.workers["iad"].says("publish brief --app short --address 10.0.0.3", 0)
	comesTo(t, ok, words("explain short", s.flags...)...)
	s.workers["iad"].says("withdraw brief", 0)
	comesTo(t, func(o outcome) bool {
		return o.code == exit.NotFound && strings.Contains(o.out, "no machine of short is known: it left iad ")
	}, words("explain short", s.flags...)...)

	s.workers["ams"].stop()
	comesTo(t, func(o outcome) bool {
		return o.code == exit.Partial && row(o.out, "ams", "1 or more") && row(o.out, "iad", "3", "live")
	}, where...)
	comesTo(t, func(o outcome) bool {
		return o.code == exit.Partial && row(o.out, "ams", "1 or more", "unknown", "it cannot be reached") && strings.Contains(o.out, "1 or more in ams, which is unreachable since ") &&
			row(o.out, " *Start the region's nodes: ams-1.") && row(o.out, " *If the region is permanently closed: firebreak leave region/ams$")
	}, ask...)
	watched, _ := begin(t, words("watch web", s.flags...)...) // the router keeps the machines of watched apps
	reads(t, watched, "good")
	s.workers["iad"].stop()
	comesTo(t, func(o outcome) bool {
		return o.code == exit.Partial && row(o.out, "iad", "3", "1", "its last answer is out of date", ".* ago") && row(o.out, "good", "iad/iad-1", "routable, according to its region's last answer")
	}, ask...)
}

func TestARouterThatFailsToExplainIsNamed(t *testing.T) {
	f := newFleet(t)
	addr := f.ServeRouter(&fakeRouter{}) // this router has no HTTP API
	if got := run(t, "", words("explain web --timeout 5s --router "+addr, f.as(identity.Operator)...)...); got.code == 0 || !strings.Contains(got.err, addr) {
		t.Error(got)
	}
}

func TestANameThatIsNoAppGetsASuggestion(t *testing.T) {
	for command, want := range map[string]string{
		"where Shop.API":   "did you mean shop-api?",
		"explain Shop.API": "did you mean shop-api?",
		"where web+blue":   "firebreak explain web+blue",
	} {
		got := run(t, "", words(command, "--dev", t.TempDir())...)
		if got.code != exit.Usage || !strings.Contains(got.err, want) {
			t.Errorf("%s: %v", command, got)
		}
	}
}
