package core_test

import (
	"fmt"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func routed(m *regionv1.Machine) { m.Metadata = `{"firebreak":{"routes":["shop.x"]}}` }

func withdrawn(m *regionv1.Machine) *regionv1.MachineGone {
	return &regionv1.MachineGone{Worker: m.GetWorker(), Id: m.GetId()}
}

// firstSpill describes the first spill in the proxy's report.
func (c *catalog) firstSpill() string {
	var report routerv1.EdgeReport
	c.Describe(&report)
	if len(report.GetSpills()) == 0 {
		return "none"
	}
	s := report.GetSpills()[0]
	text := fmt.Sprint(s.GetApp(), " ", s.GetPercent())
	if s.GetFailing() {
		text += " failing"
	}
	if s.GetWithdrawn() {
		text += " withdrawn"
	}
	if s.GetMoved() {
		text += " moved"
	}
	return text
}

func TestASpillNamesItsFault(t *testing.T) {
	stops := func(m *regionv1.Machine) {
		m.State = regionv1.MachineState_MACHINE_STATE_STOPPING
		m.Routable = false
		m.Metadata = `{"firebreak":{"routes":["shop.x"],"terminating":true}}`
	}
	for name, test := range map[string]struct {
		label func(*regionv1.Machine)
		event any // at the home's only machine
		want  string
	}{
		"its check fails":          {routed, numbered(1, routed, routertest.Failing), "web 100 failing"},
		"it is withdrawn":          {routed, withdrawn(numbered(1)), "web 100 withdrawn"},
		"a deploy stops it":        {routed, numbered(1, stops), "web 100"},
		"a deploy starts it again": {routed, numbered(1, routed, routertest.Starting), "web 100"},
		"its worker is drained":    {routed, numbered(1, routed, routertest.Suspect), "web 100"},
		"a job ends":               {unchanged, withdrawn(numbered(1)), "web 100 moved"},
	} {
		t.Run(name, func(t *testing.T) {
			c := startedWithRoutes()
			c.feed(in("iad", numbered(1, test.label)), in("ams", numbered(2, test.label)))
			c.Routes.Table(now)
			c.feed(in("iad", test.event))
			c.Routes.Table(now)
			if got := c.firstSpill(); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
			c.feed(in("iad", numbered(1, test.label)))
			if got := c.firstSpill(); got != "none" {
				t.Errorf("after the repair: %q", got)
			}
		})
	}
}

func TestANewFaultOfASpillIsReportedAtOnce(t *testing.T) {
	c := startedWithRoutes()
	c.feed(in("iad", numbered(1, routed)), in("ams", numbered(2, routed)))
	c.feed(in("iad", numbered(1, routed, routertest.Starting)))
	c.TakeReportChanged()
	c.feed(in("iad", numbered(1, routed, routertest.Failing)))
	if !c.TakeReportChanged() {
		t.Errorf("the router does not get %q", c.firstSpill())
	}
}

func TestAnAppThatHasLeftCountsAsMovedAfterADay(t *testing.T) {
	c := startedWithRoutes()
	c.feed(in("iad", numbered(1, routed)), in("ams", numbered(2, routed)))
	c.Routes.Table(now)
	c.feed(in("iad", withdrawn(numbered(1))))
	c.Routes.Table(now)
	c.Routes.Table(now.Add(route.KeepFor - 1))
	if got := c.firstSpill(); got != "web 100 withdrawn" {
		t.Errorf("within a day: %q", got)
	}
	c.TakeReportChanged()
	c.Routes.Table(now.Add(route.KeepFor))
	if got, reported := c.firstSpill(), c.TakeReportChanged(); got != "web 100 moved" || !reported {
		t.Errorf("after a day: %q, reported: %v", got, reported)
	}
}

func TestARestartEndsTheSpillOfAnAppThatHasMoved(t *testing.T) {
	c := startedWithRoutes()
	c.feed(in("iad", numbered(1, routed)), in("ams", numbered(2, routed)))
	c.feed(in("iad", withdrawn(numbered(1))))
	restarted := keepingRoutes()
	if _, err := restarted.Load(c.Append(nil, "acme", now), "acme", now); err != nil {
		t.Fatal(err)
	}
	restarted.feed()
	if got := restarted.firstSpill(); got != "none" || len(restarted.ids()) != 1 {
		t.Errorf("the spill is %q, and the machines are %v", got, restarted.ids())
	}
}

func TestEndedJobsDoNotHideASpillWithAFault(t *testing.T) {
	c := startedWithRoutes()
	for i := range endpoint.MaxSpills {
		for _, m := range []*routerv1.WatchResponse{in("iad", numbered(1)), in("ams", numbered(2)), in("iad", withdrawn(numbered(1)))} {
			m.App = fmt.Sprint("job", i)
			c.feed(m)
		}
	}
	c.feed(in("iad", numbered(1, routertest.Failing)), in("ams", numbered(2)))
	if got := c.firstSpill(); got != "web 100 failing" || c.Spilling() <= endpoint.MaxSpills {
		t.Errorf("the first of %d spills is %q", c.Spilling(), got)
	}
}

func TestASpillNamesTheRegionsThatGetIt(t *testing.T) {
	c := withHome("iad")
	goesTo := func(want string, isNews bool, messages ...*routerv1.WatchResponse) {
		t.Helper()
		c.feed(messages...)
		var report routerv1.EdgeReport
		c.Describe(&report)
		got := ""
		for _, to := range report.GetSpills()[0].GetTo() {
			got += fmt.Sprint(to.GetRegion(), " ", to.GetPercent(), ";")
		}
		if reported := c.TakeReportChanged(); got != want || reported != isNews {
			t.Errorf("got %q and a new report %v, want %q and %v", got, reported, want, isNews)
		}
	}
	machines := func(region string, first, count int) (out []*routerv1.WatchResponse) {
		for i := range count {
			out = append(out, in(region, numbered(first+i)))
		}
		return out
	}
	c.feed(in("iad", numbered(1, routertest.Failing)))
	goesTo("ams 100;", true, machines("ams", 100, 30)...)
	goesTo("ams 75;nrt 25;", true, machines("nrt", 10, 10)...)
	goesTo("ams 75;nrt 25;", false, machines("nrt", 20, 1)...)
	goesTo("ams 50;nrt 50;", true, machines("nrt", 21, 19)...)
	goesTo("", true, in("fra", numbered(4)), in("gru", numbered(5)), in("syd", numbered(6)))
}
