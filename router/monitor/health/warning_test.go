package health_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// warns runs a round after some time, and checks the titles of its warnings.
func (r *router) warns(after time.Duration, want string) {
	r.t.Helper()
	r.now = r.now.Add(after)
	var got []string
	for _, t := range r.round().Warnings {
		got = append(got, t.Title)
	}
	if strings.Join(got, "; ") != want {
		r.t.Errorf("%s warns of %q, want %q", r.name, got, want)
	}
}

// inIAD gives the region iad a gateway whose status is changed by edit.
func (r *router) inIAD(edit func(*regionv1.StatusResponse), members ...string) {
	r.regions["iad"] = func() *regionv1.StatusResponse {
		s := gateway(true, members...)()
		edit(s)
		return s
	}
}

func (r *router) spills(all ...*routerv1.Spill) {
	r.edges = []*routerv1.EdgeReport{{Name: "e1", Place: &routerv1.Place{Home: "iad"}, Spills: all}}
}

func shortOfShop(s *regionv1.StatusResponse) {
	s.ShortApps = []*regionv1.ShortApp{{App: "shop", Healthy: 1, All: 4, Cause: "checks fail on 3", AgeMs: 61_000}}
	s.ShortAppCount = 1
}

func TestAShortAppAndItsSpillAreOneWarningAndNoAlarm(t *testing.T) {
	r := newRouter(t, "r1")
	r.inIAD(shortOfShop)
	r.warns(0, "Short of healthy machines: shop in iad")
	r.spills(&routerv1.Spill{App: "shop", Percent: 50})
	r.warns(0, "Short of healthy machines, so traffic spills: shop in iad")

	reply := overview.Summarize(r.round(), "").Proto(&routerv1.FleetRequest{Edges: true})
	const want = `App "shop" has 1 of 4 machines healthy in region iad: checks fail on 3. The edges of iad send 50 % of its traffic`
	if len(reply.GetTroubles()) > 0 || len(reply.GetWarnings()) != 1 || !strings.HasPrefix(reply.GetWarnings()[0].GetText(), want) {
		t.Errorf("the alarms are %v, and the warnings %v", reply.GetTroubles(), reply.GetWarnings())
	}
	if saved, _ := r.Encode(); strings.Contains(string(saved), "shop") {
		t.Errorf("the warning is saved among the alarms: %s", saved)
	}
	r.regions["iad"] = gateway(true)
	r.spills()
	r.warns(0, "")
}

func TestOnlyASpillThatFollowsFromAFaultIsAWarning(t *testing.T) {
	drainsW2 := func(s *regionv1.StatusResponse) { s.Draining = []string{"w2"} }
	for name, c := range map[string]struct {
		spill *routerv1.Spill
		home  func(*router)
		want  string
	}{
		"failing machines":          {&routerv1.Spill{Failing: true}, nil, "Machines fail, so traffic spills: shop in iad"},
		"withdrawn machines":        {&routerv1.Spill{Withdrawn: true}, nil, "No machine left, so traffic spills: shop in iad"},
		"a deploy, a drain, a job":  {&routerv1.Spill{}, nil, ""},
		"an emptied drained worker": {&routerv1.Spill{Withdrawn: true}, func(r *router) { r.inIAD(drainsW2, "w2 alive") }, ""},
		"a drained worker is off":   {&routerv1.Spill{Failing: true}, func(r *router) { r.inIAD(drainsW2, "w2 dead") }, ""},
		"an expired worker": {
			&routerv1.Spill{Withdrawn: true}, func(r *router) { r.inIAD(drainsW2, "w2 expired") }, "No machine left, so traffic spills: shop in iad",
		},
		"an ended job in a silent home": {
			&routerv1.Spill{}, func(r *router) { r.regions["iad"] = func() *regionv1.StatusResponse { return nil } }, "",
		},
		"a drained region": {&routerv1.Spill{Failing: true}, func(r *router) {
			r.inIAD(shortOfShop)
			r.drained = true
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRouter(t, "r1")
			r.regions["iad"] = gateway(true)
			if c.home != nil {
				c.home(r)
			}
			c.spill.App = "shop"
			c.spill.Percent = 100
			r.spills(c.spill)
			r.warns(0, "")
			r.warns(25*time.Second, "")
			r.warns(5*time.Second, c.want)
		})
	}
}

func TestADrainedWorkerHidesOnlyTheSpillsOfItsFirstHour(t *testing.T) {
	r := newRouter(t, "r1")
	lost := func(app string) *routerv1.Spill { return &routerv1.Spill{App: app, Percent: 100, Withdrawn: true} }
	r.regions["iad"] = gateway(true)
	r.spills(lost("early"))
	r.warns(0, "")
	r.warns(time.Minute, "No machine left, so traffic spills: early in iad")

	r.inIAD(func(s *regionv1.StatusResponse) { s.Draining = []string{"w2"} }, "w2 alive")
	r.spills(lost("early"), lost("planned"))
	r.warns(0, "No machine left, so traffic spills: early in iad")
	r.spills(lost("planned"))
	r.warns(time.Hour, "")
	r.spills(lost("planned"), lost("late"))
	r.warns(0, "")
	r.warns(time.Minute, "No machine left, so traffic spills: late in iad")

	r.regions["iad"] = gateway(true)
	r.spills(lost("planned"))
	r.warns(0, "")
	r.warns(time.Minute, "No machine left, so traffic spills: planned in iad")
}

func TestAnAppWithoutAReadyMachineIsAnAlarmEvenWhileItSpills(t *testing.T) {
	r := newRouter(t, "r1")
	r.inIAD(func(s *regionv1.StatusResponse) {
		var found alarm.Findings
		found.Raise(alarm.AppsUnroutable, alarm.Args{"region": "iad", "reason": "its health is failing", "app_list": `"shop"`})
		s.Facts = &clusterv1.Facts{ClockUnixMs: r.now.UnixMilli(), Alarms: found.Proto()}
	})
	r.finds("apps-unroutable iad/w1")
	r.spills(&routerv1.Spill{App: "shop", Percent: 100, Failing: true})
	r.finds("apps-unroutable iad/w1")
}

func TestManyShortAppsOfARegionAreOneWarning(t *testing.T) {
	r := newRouter(t, "r1")
	r.inIAD(func(s *regionv1.StatusResponse) {
		s.ShortAppCount = 5000
		for i := range uint32(500) {
			s.ShortApps = append(s.ShortApps, &regionv1.ShortApp{App: fmt.Sprint("a", i), Healthy: 500 - i, All: 2000})
		}
	})
	r.warns(0, "Short of healthy machines: a99, a98, a97 and 4997 more in iad")
}

func TestEdgesWithTheSameWarningShareALine(t *testing.T) {
	r := newRouter(t, "r1")
	var found alarm.Findings
	found.Raise(alarm.ChainMissing, alarm.Args{"file": "shop.crt"})
	found.Raise(alarm.AppShort, alarm.Args{"app": "shop"}) // only an observer may find this
	facts := &clusterv1.Facts{ClockUnixMs: r.now.UnixMilli(), Warnings: found.Proto()}
	r.edges = []*routerv1.EdgeReport{{Name: "e1", Facts: facts}, {Name: "e2", Facts: facts}}
	r.warns(0, "Certificate lacks its chain: e1 and e2")
	r.finds("")
}
