package overview_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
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
