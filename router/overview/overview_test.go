package overview_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/overview"
)

var now = time.Unix(1_764_064_000, 0)

func self(age int64, regions ...string) *routerv1.StatusResponse {
	s := &routerv1.StatusResponse{Fleet: "acme", Node: "r1", Ready: true, DirectoryAgeMs: age, GlobalNode: "g2"}
	for _, r := range regions {
		s.Regions = append(s.Regions, &routerv1.RegionInfo{Region: r, Coverage: &clusterv1.Coverage{Region: r, State: clusterv1.CoverageState_COVERAGE_STATE_PRUNED}})
	}
	return s
}

func gateway(region string, members ...*regionv1.Member) *regionv1.StatusResponse {
	return &regionv1.StatusResponse{Region: region, Node: "w1", Fit: true, Machines: 7, Members: members}
}

// states gives each node as region/name state.
func states(f *overview.Fleet) string {
	var out []string
	for _, n := range f.Nodes {
		out = append(out, fmt.Sprintf("%s/%s %s", n.Region, n.Name, n.State))
	}
	return strings.Join(out, ", ")
}

func TestARegionThatFallsSilentKeepsItsFigures(t *testing.T) {
	said := map[fleet.Region]overview.RegionReport{
		"ams": {Part: coverage.Part{State: coverage.Live}, Status: gateway("ams", &regionv1.Member{Node: "w2", State: "dead", StateAgeMs: 9000})},
		"iad": {Part: coverage.Part{State: coverage.Unreachable, Detail: "refused"}, AnsweredAt: now.Add(-30 * time.Second), OnlyApps: 150, Status: gateway("iad", &regionv1.Member{Node: "w2", State: "alive"})},
	}
	f := overview.Summarize(self(100, "ams", "iad", "nrt"), said, []overview.Global{{Address: "g:1", Err: errors.New("gone")}}, now)
	if got, want := states(f), "ams/w1 alive, ams/w2 dead, iad/w1 unreachable, iad/w2 unreachable, /g:1 unreachable, /r1 alive"; got != want {
		t.Errorf("nodes %s, want %s", got, want)
	}
	if r := f.Regions[1]; f.Complete || r.Covered || r.Machines != 7 || r.NodesDown != 2 || f.Regions[0].NodesDown != 1 {
		t.Errorf("complete %v, regions %+v", f.Complete, f.Regions)
	}
	var alarms []string
	for _, a := range f.Alarms {
		alarms = append(alarms, strings.Join(a.Where, " ")+": "+a.What)
	}
	text := strings.Join(alarms, "\n")
	for _, want := range []string{
		"region iad: Region iad is silent since 09:46 UTC. 150 apps run only there. Edges go on with its 7 last known machines. Region ams is not touched. Start its nodes: w1 and w2. If the region is closed for good: firebreak region remove iad --force",
		"region nrt: Region nrt is not known yet",
		"ams/w2: Node ams/w2 is silent since 09:46 UTC.", "g:1: Global node g:1 does not answer: gone.",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no alarm %q in\n%s", want, text)
		}
	}
}

// After a region has stopped, its last confirmation stays fresh for a while.
func TestGlobalNodesThatAreGoneAreOneAlarmAtOnce(t *testing.T) {
	s := self(100)
	s.GlobalNode = ""
	gone := errors.New("gone")
	f := overview.Summarize(s, nil, []overview.Global{{Address: "g:1", Err: gone}, {Address: "g:2", Err: gone, Last: overview.Member{Name: "g2"}}}, now)
	if len(f.Alarms) != 1 || f.Alarms[0].Kind != "global-silent" || strings.Join(f.Alarms[0].Where, " ") != "g:1 g2" {
		t.Errorf("%+v", f.Alarms)
	}
}

func TestAnOldListOfRegionsIsOneAlarm(t *testing.T) {
	said := map[fleet.Region]overview.RegionReport{"ams": {Part: coverage.Part{State: coverage.Live}, Status: gateway("ams")}}
	for age, alarms := range map[int64]int{14_000: 0, 16_000: 1, -1: 1} {
		s := self(age, "ams")
		s.Regions[0].Coverage.State = clusterv1.CoverageState_COVERAGE_STATE_PRUNED
		if age != 14_000 {
			s.Regions[0].Coverage.State = clusterv1.CoverageState_COVERAGE_STATE_PRUNED_STALE
		}
		if f := overview.Summarize(s, said, nil, now); len(f.Alarms) != alarms || f.Complete != (alarms == 0) || !f.Regions[0].Covered {
			t.Errorf("age %d ms: complete %v, regions %+v, alarms %v", age, f.Complete, f.Regions, f.Alarms)
		}
	}
}

func TestARegionThatAnswersAndDoesNotReportIsNotCovered(t *testing.T) {
	s := self(100, "ams")
	s.Regions[0].Coverage = &clusterv1.Coverage{Region: "ams", State: clusterv1.CoverageState_COVERAGE_STATE_PRUNED_STALE, AgeMs: 20_000}
	f := overview.Summarize(s, map[fleet.Region]overview.RegionReport{"ams": {Part: coverage.Part{State: coverage.Live}, Status: gateway("ams")}}, nil, now)
	if f.Regions[0].Covered || len(f.Alarms) != 1 || f.Alarms[0].Kind != "region-unreported" || f.Nodes[0].State != "alive" {
		t.Errorf("%+v", f)
	}
}

func TestChangesAreWhatTwoPicturesDifferIn(t *testing.T) {
	made := func(state string, alarms ...string) *overview.Fleet {
		g := gateway("ams", &regionv1.Member{Node: "w2", State: state})
		g.Alarms = alarms
		return overview.Summarize(self(100, "ams"), map[fleet.Region]overview.RegionReport{"ams": {Part: coverage.Part{State: coverage.Live}, Status: g}},
			[]overview.Global{{Status: &globalv1.StatusResponse{Node: "g1", Serving: true}}}, now)
	}
	c := overview.NewChanges(func() time.Time { return now })
	c.Compare(made("alive", "the log has 7 bytes"), made("restarting", "the log has 8 bytes"))
	c.Compare(made("restarting", "the log has 8 bytes"), made("alive"))
	list, _ := c.Since(0)
	var got []string
	for _, one := range list {
		got = append(got, fmt.Sprint(one.Number, " ", one.What, " ", one.Name, " ", one.Text, " ", one.Good))
	}
	want := "1 node w2 is restarting false; 2 node w2 is alive true; 3 alarm ams/w1 over: the log has 8 bytes true"
	if strings.Join(got, "; ") != want {
		t.Errorf("got %s\nwant %s", strings.Join(got, "; "), want)
	}
}

func TestHoldsThatDifferOnlyInDigitsAreTwoChanges(t *testing.T) {
	first, second := trouble.Trouble{Kind: trouble.Held, Where: []string{"r1"}, What: "iad/w1"}, trouble.Trouble{Kind: trouble.Held, Where: []string{"r1"}, What: "iad/w2"}
	c := overview.NewChanges(time.Now)
	c.Compare(&overview.Fleet{Alarms: []trouble.Trouble{first}}, &overview.Fleet{Alarms: []trouble.Trouble{second}})
	if list, _ := c.Since(0); len(list) != 2 || list[0].Text != "iad/w2" || list[1].Text != "over: iad/w1" {
		t.Errorf("got %+v, want that one hold began and one is over", list)
	}
}

func TestAnOutageOfARegionIsNotNewsOfEachNode(t *testing.T) {
	made := func(state coverage.State) *overview.Fleet {
		g := gateway("ams", &regionv1.Member{Node: "w2", State: "alive"}, &regionv1.Member{Node: "w3", State: "alive"})
		return overview.Summarize(self(100, "ams"), map[fleet.Region]overview.RegionReport{"ams": {Part: coverage.Part{State: state}, Status: g}}, nil, now)
	}
	c := overview.NewChanges(time.Now)
	c.Compare(made(coverage.Live), made(coverage.Unreachable))
	c.Compare(made(coverage.Unreachable), made(coverage.Live))
	if list, _ := c.Since(0); len(list) > 0 {
		t.Errorf("it told %+v", list)
	}
}

func TestANumberOfAnEarlierStartIsNone(t *testing.T) {
	c := overview.NewChanges(time.Now)
	c.Add(overview.Change{What: "app"})
	if list, _ := c.Since(900); len(list) != 1 {
		t.Errorf("who comes back from another start is told %d changes, want the only one", len(list))
	}
	if list, _ := c.Since(1); len(list) != 0 {
		t.Errorf("who has the last is told %d more", len(list))
	}
}

func TestARegionSpeaksForNoOther(t *testing.T) {
	f := overview.Summarize(self(1, "ams", "iad"), map[fleet.Region]overview.RegionReport{"ams": {
		Part: coverage.Part{State: coverage.Live}, Status: &regionv1.StatusResponse{Region: "iad", Node: "w1", Fit: true, Alarms: []string{"the disk is full"}},
	}}, nil, time.Now())
	var got []string
	for _, a := range f.Alarms {
		got = append(got, fmt.Sprint(a.Kind, a.Where))
	}
	if want := []string{"region-unknown[region iad]", "alarm[ams/w1]"}; !slices.Equal(got, want) {
		t.Errorf("told %q, want %q", got, want)
	}
}

func TestRegionsThatFlapFillNoMemory(t *testing.T) {
	c := overview.NewChanges(time.Now)
	many := overview.Change{What: "apps", Apps: make([]string, 40_000)}
	for _, one := range []overview.Change{many, {What: "region"}, many, {What: "node"}, many} {
		c.Add(one)
	}
	var got []string
	list, _ := c.Since(0)
	for _, one := range list {
		got = append(got, one.What)
	}
	if want := "region apps node apps"; strings.Join(got, " ") != want {
		t.Errorf("kept %v, want %s", got, want)
	}
}

func TestOldChangesAreForgotten(t *testing.T) {
	c := overview.NewChanges(time.Now)
	for range 2500 {
		c.Add(overview.Change{What: "app"})
	}
	list, more := c.Since(0)
	if len(list) > 1000 || list[len(list)-1].Number != 2500 {
		t.Errorf("%d are kept, the last is %d", len(list), list[len(list)-1].Number)
	}
	c.Add(overview.Change{What: "app"})
	select {
	case <-more:
	default:
		t.Error("nobody is told of more")
	}
	if list, _ := c.Since(2500); len(list) != 1 {
		t.Errorf("after 2500: %v", list)
	}
}

func TestManyAppsThatMoveAtOnceAreOneChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := overview.NewChanges(time.Now)
		for i := range 150 {
			c.App("iad", fmt.Sprint("app-", i), false)
		}
		c.App("iad", "web", true)
		time.Sleep(2 * time.Second)
		list, _ := c.Since(0)
		var texts []string
		for _, one := range list {
			texts = append(texts, fmt.Sprint(one, " ", one.Good))
		}
		slices.Sort(texts)
		if want := "150 apps left iad: app-0, app-1, app-2 and 147 more false; app web came to iad true"; strings.Join(texts, "; ") != want {
			t.Errorf("got %s\nwant %s", strings.Join(texts, "; "), want)
		}
		for _, one := range list {
			if each := one.Each(); one.What == "apps" && (len(each) != 150 || each[10].String() != "app app-10 left iad" || each[10].AtMS != one.AtMS) {
				t.Errorf("%d changes, %+v", len(each), each[10])
			}
		}
	})
}

func TestABusyHourPushesOutNoTrouble(t *testing.T) {
	c := overview.NewChanges(time.Now)
	c.Add(overview.Change{What: "region", Region: "iad", Text: "is not covered"})
	for range 5000 {
		c.Add(overview.Change{What: "app"})
	}
	if list, _ := c.Since(0); list[0].What != "region" || len(list) > 1000 || list[len(list)-1].Number != 5001 {
		t.Errorf("%d are kept, from %+v", len(list), list[0])
	}
	for range 2000 {
		c.Add(overview.Change{What: "node"})
	}
	if list, _ := c.Since(0); len(list) > 1000 || list[len(list)-1].Number != 7001 {
		t.Errorf("%d are kept, the last is %+v", len(list), list[len(list)-1])
	}
}
