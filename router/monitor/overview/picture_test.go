package overview_test

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// goodDay returns a fleet in which each region has one host and one edge.
func goodDay(regions ...string) *overview.Fleet {
	f := &overview.Fleet{}
	for _, name := range regions {
		f.Regions = append(f.Regions, overview.Region{Name: name, Answers: true, Covered: true})
		f.Nodes = append(f.Nodes, overview.Node{Role: "region", Region: name, Name: name + "-1", State: "alive"})
		f.Edges = append(f.Edges, overview.Edge{Name: "edge-" + name, Home: name, State: "alive", Ready: true})
	}
	return f
}

func raised(cause alarm.Cause, role, place string, args alarm.Args) []alarm.Alarm {
	t := alarm.New(cause, []string{place}, args)
	t.ID = string(cause)
	t.Role = role
	return []alarm.Alarm{t}
}

func spilling(spills ...*routerv1.Spill) *routerv1.EdgeReport {
	return &routerv1.EdgeReport{Spills: spills}
}

func spillTo(app, region string, percent uint32) *routerv1.Spill {
	return &routerv1.Spill{App: app, Percent: percent, To: []*routerv1.SpillShare{{Region: region, Percent: percent}}}
}

// describe returns a line for each prominent region and each arrow.
func describe(p *overview.Picture) (lines []string) {
	for _, r := range p.Regions {
		line := fmt.Sprintf("%s %s/%s", r.Region, r.Condition, r.Level)
		for _, c := range r.Causes {
			line += "; " + c.Title
		}
		if r.ClosedTo != "" {
			line += "; Closed to " + r.ClosedTo
		}
		for _, app := range r.Apps {
			line += fmt.Sprintf("; %s: %s", app.App, app.Note)
		}
		if r.Prominent {
			lines = append(lines, line)
		}
	}
	for _, a := range p.Arrows {
		if a.Closed {
			lines = append(lines, fmt.Sprintf("%s -| %s at %s", a.From, a.To, a.Edge))
		} else {
			lines = append(lines, fmt.Sprintf("%s -> %s %d %s+%d/%s at %s", a.From, a.To, a.Percent, a.App, a.MoreApps, a.Level, a.Edge))
		}
	}
	return lines
}

func TestThePictureShowsEachProblemInItsRegion(t *testing.T) {
	const iad = 1
	for name, test := range map[string]struct {
		change func(f *overview.Fleet)
		want   []string
	}{
		"a good day": {func(*overview.Fleet) {}, nil},
		"a dead region, with an effect": {func(f *overview.Fleet) {
			f.Regions[iad].Answers = false
			f.Alarms = raised(alarm.RegionDown, "", "region iad", nil)
			f.Alarms[0].Effects = raised(alarm.DiskSlow, "region", "iad/iad-1", nil)
		}, []string{"iad down/critical; Region down"}},
		"a region that has not answered yet": {func(f *overview.Fleet) { f.Regions[iad].Answers = false }, []string{"iad unknown/"}},
		"a drain":                            {func(f *overview.Fleet) { f.Regions[iad].Draining = true }, []string{"iad drained/"}},
		"a hold, which a router reports": {func(f *overview.Fleet) {
			f.Alarms = raised(alarm.MachinesHeld, "router", "r1", alarm.Args{"region": "iad", "app": "web"})
		}, []string{"iad held/critical; Changes held; web: changes held"}},
		"failing requests": {func(f *overview.Fleet) {
			f.Warnings = raised(alarm.RequestsFail, "", "region iad", alarm.Args{"app": "web"})
		}, []string{"iad failing/warning; Requests fail; web: requests fail"}},
		"a few failed requests, which no warning names": {func(f *overview.Fleet) {
			f.Regions[iad].Requests = &overview.Requests{Sent: 900, Failed: 3}
		}, nil},
		"an alarm of an edge": {func(f *overview.Fleet) { f.Alarms = raised(alarm.ProxyHangs, "edge", "edge-iad", nil) },
			[]string{"iad problem/critical; Proxy hangs"}},
		"an alarm of a router with an edge's name": {func(f *overview.Fleet) { f.Alarms = raised(alarm.DiskSlow, "router", "edge-iad", nil) }, nil},
		"a warning, and a minor alarm elsewhere": {func(f *overview.Fleet) {
			f.Alarms = raised(alarm.CertificateExpires, "region", "ams/ams-1", nil)
			f.Warnings = raised(alarm.AppShort, "", "region iad", alarm.Args{"app": "pay", "healthy": "1", "all": "4"})
		}, []string{"iad problem/warning; Short of healthy machines; pay: 1 of 4 healthy", "ams problem/minor; Certificate expires"}},
		"a spill with a fault, beside a larger one without": {func(f *overview.Fleet) {
			f.Edges[iad].Report = spilling(spillTo("api", "ams", 90), spillTo("web", "ams", 60))
			f.Warnings = raised(alarm.SpillFailing, "", "region iad", alarm.Args{"app": "web"})
		}, []string{"iad spills/warning; Machines fail, so traffic spills; web: 60 % leaves; api: 90 % leaves", "iad -> ams 60 web+1/warning at edge-iad"}},
		"two apps that divide differently": {func(f *overview.Fleet) {
			divided := func(app string, toAMS uint32) *routerv1.Spill {
				return &routerv1.Spill{App: app, Percent: 100, To: []*routerv1.SpillShare{{Region: "ams", Percent: toAMS}, {Region: "nrt", Percent: 100 - toAMS}}}
			}
			f.Edges[iad].Report = spilling(divided("api", 30), divided("web", 60))
		}, []string{"iad ok/; api: 100 % leaves; web: 100 % leaves", "iad -> ams 30 api+1/ at edge-iad", "iad -> nrt 70 api+1/ at edge-iad"}},
		"two edges of one home": {func(f *overview.Fleet) {
			f.Edges[0].Home = "iad"
			f.Edges[0].Report = spilling(spillTo("web", "ams", 20))
			f.Edges[iad].Report = spilling(spillTo("web", "nrt", 30))
		}, []string{"iad ok/; web: 30 % leaves", "iad -> nrt 30 web+0/ at edge-iad"}},
		"a spill that names no region, and one to an unknown region": {func(f *overview.Fleet) {
			f.Edges[iad].Report = spilling(&routerv1.Spill{App: "web", Percent: 40}, spillTo("api", "new", 10))
		}, []string{"iad ok/; web: 40 % leaves; api: 10 % leaves", "iad ->  40 web+1/ at edge-iad"}},
		"an ended job, an invalid name, and an edge that is gone": {func(f *overview.Fleet) {
			f.Edges[iad].Report = spilling(&routerv1.Spill{App: "job", Percent: 100, Moved: true}, spillTo("<b>", "ams", 10))
			f.Edges[0].Report = spilling(spillTo("web", "iad", 50))
			f.Edges[0].State = "unreachable"
		}, nil},
		"closed paths, abroad and at home": {func(f *overview.Fleet) {
			f.Edges[iad].ClosedPaths = []poolview.ClosedPath{{Region: "ams"}, {Region: "iad"}}
			f.Warnings = raised(alarm.PathClosed, "edge", "edge-iad", nil)
		}, []string{"iad closed/warning; Path closed; Closed to edge-iad", "iad -| ams at edge-iad"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := goodDay("ams", "iad", "nrt")
			test.change(f)
			if diff := cmp.Diff(test.want, describe(f.Draw())); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestThePictureOfALargeFleetKeepsTheWorst(t *testing.T) {
	var names []string
	for i := range 40 {
		names = append(names, fmt.Sprint("r", i))
	}
	f := goodDay(names...)
	for i := range f.Edges[1:] {
		f.Edges[i+1].Report = spilling(spillTo("web", "r0", uint32(i+1)))
	}
	for i := range 100 {
		f.Nodes = append(f.Nodes, overview.Node{Role: "region", Region: "r0", Name: fmt.Sprint("w", i), State: "alive"})
	}
	f.Nodes[len(f.Nodes)-1].State = "dead"
	f.Alarms = raised(alarm.RegionDown, "", "region r1", nil)
	p := f.Draw()
	if len(p.Arrows) != 12 || p.MoreArrows != 27 || p.Arrows[0].From != "r1" || p.Arrows[1].From != "r39" {
		t.Errorf("the arrows are %v", p.Arrows)
	}
	hosts := p.Regions[39].Hosts // of r0, which has nothing to show
	if hosts.Up != 100 || hosts.All != 101 || len(hosts.Marks) != 24 || hosts.Marks[0] != (overview.Mark{Name: "w99", State: "down"}) {
		t.Errorf("the hosts are %v", hosts)
	}
}

func TestAnEdgeWhoseHomeIsNoRegionIsStillInThePicture(t *testing.T) {
	f := goodDay("iad")
	f.Edges[0].Home = "typo"
	if got := f.Draw().Edges; got.All != 1 {
		t.Errorf("the edges without a home are %v", got)
	}
}
