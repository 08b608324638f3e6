package canary_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

func known(c *canary.Core) []canary.Known {
	all := c.Known()
	for _, k := range all {
		slices.Sort(k.Apps)
	}
	return all
}

func TestARouterRemembersThreeCanariesOfEachAppUntilTheyStayAway(t *testing.T) {
	c := canary.New()
	join := func(h canary.Hello, apps ...fleet.App) canary.Watcher {
		id := c.Join(h)
		for _, app := range apps {
			c.AddApp(id, app)
		}
		return id
	}
	join(canary.Hello{Name: "a"}, "web") // it has no check
	join(canary.Hello{Name: "b", Checks: true, AllApps: true})
	join(canary.Hello{Name: "c", Checks: true}, "web", "api")
	c.Leave(join(canary.Hello{Name: "d", Checks: true}, "web"))
	join(canary.Hello{Name: "e", Checks: true}, "web", "api")
	join(canary.Hello{Name: "f", Checks: true}, "web")
	want := []canary.Known{
		{Name: "b", AllApps: true}, {Name: "c", Apps: []fleet.App{"api", "web"}},
		{Name: "d", Apps: []fleet.App{"web"}}, {Name: "e", Apps: []fleet.App{"api"}},
	}
	if diff := cmp.Diff(want, known(c)); diff != "" {
		t.Errorf("known (-want +got):\n%s", diff)
	}

	restarted := newPlayer()
	restarted.Expect(want)
	restarted.do("wait 9s")
	if !cmp.Equal(want, known(restarted.Core)) {
		t.Errorf("a second restart would expect only %v", restarted.Known())
	}
	restarted.do("wait 2s")
	if restarted.Known() != nil {
		t.Errorf("after 11 s it still expects %v", restarted.Known())
	}
}
