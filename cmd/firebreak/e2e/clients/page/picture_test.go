//go:build integration

package page

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

const fortyRegions = `ams iad nrt fra gru syd lhr sjc arn atl bog bom bos cdg den dfw ewr eze gdl gig
	hkg jnb lax mad mia ord otp phx qro scl sea sin waw yul yyz zrh dub icn mel ap-southeast-4-with-a-long-name`

// scene is a made-up fleet for the picture.
type scene struct{ *overview.Fleet }

// sceneOf returns a good day in so many regions.
func sceneOf(regions int) scene {
	f := healthy(time.Now(), 0)
	model := f.Regions[0]
	f.Regions = nil
	f.Coverage = nil
	f.Nodes = f.Nodes[:2]
	for i, name := range strings.Fields(fortyRegions)[:regions] {
		model.Name = name
		f.Regions = append(f.Regions, model)
		f.Coverage = append(f.Coverage, coverage.Part{Region: fleet.Region(name), State: coverage.Live})
		for n := range []int{4, 3, 5, 30}[i%4] {
			f.Nodes = append(f.Nodes, overview.Node{Role: "region", Region: name, Name: fmt.Sprint(name, "-", n+1), State: "alive"})
		}
		for n := range 2 - i%2 {
			f.Edges = append(f.Edges, overview.Edge{
				Name: fmt.Sprint("edge-", name, "-", n+1), Home: name, State: "alive", Ready: true, Report: &routerv1.EdgeReport{},
			})
		}
	}
	return scene{f}
}

func (s scene) region(name string) *overview.Region {
	return &s.Regions[slices.IndexFunc(s.Regions, func(r overview.Region) bool { return r.Name == name })]
}

func (s scene) edge(home string) *overview.Edge {
	return &s.Edges[slices.IndexFunc(s.Edges, func(e overview.Edge) bool { return e.Home == home })]
}

func about(cause alarm.Cause, place string, args alarm.Args) alarm.Alarm {
	t := alarm.New(cause, []string{place}, args)
	t.ID = place + ":" + string(cause)
	return t
}

func (s scene) fails(region string) {
	for i := range s.Regions {
		s.Regions[i].Requests = &overview.Requests{Sent: 900, WindowMS: 10_000}
	}
	s.region(region).Requests.Failed = 900
	args := alarm.Args{"region": region, "app": "web", "failed": "900 of 900"}
	s.Warnings = append(s.Warnings, about(alarm.RequestsFail, "region "+region, args))
}

func (s scene) dies(region string) {
	s.region(region).Answers = false
	s.region(region).Covered = false
	for i, n := range s.Nodes {
		if n.Region == region {
			s.Nodes[i].State = "unreachable"
		}
	}
	s.Alarms = append(s.Alarms, about(alarm.RegionDown, "region "+region, alarm.Args{"region": region}))
}

// spills sends a share of an app to each of some regions, or to unnamed ones.
func (s scene) spills(home, app string, percent uint32, to ...string) {
	spill := &routerv1.Spill{App: app, Percent: percent * uint32(max(1, len(to)))}
	for _, region := range to {
		spill.To = append(spill.To, &routerv1.SpillShare{Region: region, Percent: percent})
	}
	s.edge(home).Report.Spills = append(s.edge(home).Report.Spills, spill)
}

func (s scene) isShort(region, app string) {
	args := alarm.Args{"region": region, "app": app, "healthy": "2", "all": "10", "reason": "checks fail on 8", "percent": "60"}
	s.Warnings = append(s.Warnings, about(alarm.SpillShort, "region "+region, args))
}

func (s scene) holds(region, app string) {
	args := alarm.Args{"region": region, "app": app, "date": "Monday", "proxies": "edge-1", "count": "2"}
	s.Alarms = append(s.Alarms, about(alarm.MachinesHeld, "router-1", args))
}

func (s scene) cannotReach(home, region string) {
	e := s.edge(home)
	e.ClosedPaths = []poolview.ClosedPath{{Region: region, App: "web", Worker: region + "-1", Address: "10.0.1.5:8080"}}
	s.Warnings = append(s.Warnings, poolview.PathWarnings([]poolview.EdgePaths{{Edge: e.Name, Home: home, Closed: e.ClosedPaths}})[0].Warning())
}

// showsScene opens the overview, and checks what holds for every picture.
func (b *browser) showsScene(name string, s scene) (url string) {
	b.t.Helper()
	now := time.Now()
	url = cannedRouter(b.t, s.Fleet, past{from: now.Add(-time.Hour), to: now})
	b.open(url)
	b.until("each region", fmt.Sprintf("document.querySelectorAll('.headline + .picture .region').length === %d", len(s.Regions)))
	b.shootOnRequest(name)
	for _, width := range []int{360, 700, 1240} {
		b.look(width, 900, "light")
		b.until("the picture at its real size", "(svg => svg.viewBox.baseVal.width === svg.clientWidth)(document.querySelector('.picture svg'))")
		var faults []string
		if b.eval(layoutFaults, &faults); len(faults) > 0 {
			b.t.Errorf("%s, %d pixels wide: %q", name, width, faults)
		}
	}
	return url
}

// layoutFaults lists the texts that overlap or leave the picture, and the arrows that cross a region.
const layoutFaults = `(() => {
	const all = selector => [...document.querySelectorAll('.picture ' + selector)];
	const boxes = new Map(all('*').map(e => [e, e.getBoundingClientRect()])), box = e => boxes.get(e);
	const whole = box(all('svg')[0]), texts = all('text'), regions = all('.region .ground');
	const overlap = (a, b) => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
	const crosses = line => Array.from({length: 99}, (_, i) => line.getPointAtLength(line.getTotalLength() * (i + 1) / 100)).some(p =>
		regions.some(e => overlap(box(e), new DOMRect(whole.x + p.x, whole.y + p.y, 0, 0))));
	return [
		...texts.filter(e => box(e).left < whole.left || box(e).right > whole.right).map(e => e.textContent + ' leaves the picture'),
		...texts.flatMap((a, i) => texts.slice(0, i).filter(b => overlap(box(a), box(b))).map(b => a.textContent + ' covers ' + b.textContent)),
		...all('.shaft').filter(crosses).map(e => e.parentNode.dataset.key + ' crosses a region'),
	];
})()`

// follows opens a link of the picture with the keyboard.
func (b *browser) follows(selector string) {
	b.t.Helper()
	b.until(selector, fmt.Sprintf("document.querySelector(%s) !== null", quote(selector)))
	b.eval(fmt.Sprintf("window.stayed = true; document.querySelector(%s).focus()", quote(selector)), nil)
	b.press("Enter", 13, "\r")
	b.until("another view, without a new load", "document.querySelector('.picture') === null && window.stayed")
}

func TestThePictureTellsWhatIsWrongAndWhere(t *testing.T) {
	b := openBrowser(t)
	checker := readChecker(t)
	b.look(1240, 900, "light")

	b.showsScene("good-day", sceneOf(2))
	b.hasTexts(".region.green .heading", "amsOK", "iadOK")
	b.hasTexts(".region .tally", "2 edges", "4 hosts", "1 edge", "3 hosts")
	b.hasTexts(".arrow")

	b.showsABadDeploy(checker)
	b.showsADeadRegion()
	b.showsAHoldADrainAndAClosedPath(checker)
	b.showsFortyRegions(checker)
	b.showsScene("no-region", sceneOf(0))
	for _, err := range b.alarms() {
		if !strings.Contains(err, "api/v1/apps/") { // the canned router has no pools
			t.Errorf("the page complains: %s", err)
		}
	}
}

func (b *browser) showsABadDeploy(checker string) {
	b.t.Helper()
	s := sceneOf(3)
	s.fails("iad")
	b.showsScene("bad-deploy", s)
	b.hasTexts(".region.red .heading", "iadRequests fail")
	b.hasTexts(".region.green .heading", "ams", "nrt")
	b.hasTexts(".requests", "900 requests, none fail", "900 of 900 requests fail", "900 requests, none fail")
	b.usable(checker)
	b.follows(".region.red .whole")
	b.hasTexts(".alarm header", "warningRequests fail")
}

func (b *browser) showsADeadRegion() {
	b.t.Helper()
	s := sceneOf(3)
	s.dies("iad")
	s.spills("iad", "web", 50, "ams", "nrt")
	s.spills("iad", "api", 40, "ams")
	url := b.showsScene("dead-region", s)
	b.hasTexts(".region.is-down .heading", "iadNot answering")
	b.hasTexts(".arrow text", "50 % of web, +1 app", "50 % of web")
	b.hasTexts("figcaption", "not a count of requests")
	b.until("the arrow in words", "document.querySelector('.arrow title').textContent.startsWith('The edges of iad send 50 % of web to ams')")
	b.follows(".region.is-down .whole")
	b.hasTexts(".alarm h2", "Region down")
	b.open(url)
	b.follows(".arrow")
	b.until("the pool of the edge", "location.pathname + location.search === '/app/web?edge=edge-iad-1'")
}

func (b *browser) showsAHoldADrainAndAClosedPath(checker string) {
	b.t.Helper()
	s := sceneOf(4)
	s.holds("ams", "shop")
	s.region("nrt").Draining = true
	s.spills("nrt", "web", 100, "fra")
	s.cannotReach("iad", "fra")
	url := b.showsScene("hold-drain-closed", s)
	b.hasTexts(".region .condition", "Changes held", "OK", "Path closed", "Drained")
	b.hasTexts(".arrow text", "closed", "100 % of web")
	b.usable(checker)
	b.follows(".region.is-held .whole")
	b.hasTexts(".alarm h2", "Changes held")
	b.open(url)
	b.follows(".arrow.closed")
	b.hasTexts(".alarm h2", "Path closed: edge edge-iad-1 cannot reach region fra")
}

func (b *browser) showsFortyRegions(checker string) {
	b.t.Helper()
	s := sceneOf(40)
	b.showsScene("forty-good", s)
	s.dies("gru")
	s.spills("gru", "web", 50, "iad", "scl")
	s.isShort("syd", "pay")
	s.spills("syd", "pay", 60)
	s.holds("fra", "shop")
	s.cannotReach("nrt", "hkg")
	b.showsScene("forty", s)
	b.hasTexts(".region:not(.green) .heading", "fraChanges held", "gruNot answering", "nrtPath closed", "sydTraffic spills")
	b.usable(checker)

	for _, r := range s.Regions[20:] { // more problems than have room
		s.isShort(r.Name, "an-app-with-a-very-long-name-that-has-no-room")
		s.spills(r.Name, "an-app-with-a-very-long-name-that-has-no-room", 30, "ams", "sea")
	}
	b.showsScene("forty-storm", s)
	b.hasTexts("figcaption", "no room for 32 more arrows")
}
