package health_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
)

var (
	spotA = fleet.ShortLivedName("a", "key")
	spotB = fleet.ShortLivedName("b", "key")
)

// joinedNode is gateway for a node that has joined with a token. If it is ready, it has user tables.
func (r *router) joinedNode(name string, ready bool, members ...string) func() *regionv1.StatusResponse {
	return func() *regionv1.StatusResponse {
		s := gateway(ready, members...)()
		s.Node = name
		s.HasUserTables = ready
		s.OldestSharedBoot = new(uint64(100))
		s.Facts = &clusterv1.Facts{ClockUnixMs: r.now.UnixMilli(), Certificate: &clusterv1.Certificate{IssuingKey: "key"}}
		return s
	}
}

// startsAgain runs a round after some time, and checks whether a node is told not to wait for peers.
func (r *router) startsAgain(after time.Duration, want bool) {
	r.t.Helper()
	r.now = r.now.Add(after)
	r.round()
	if got := slices.ContainsFunc(r.Reports(false), func(report health.Report) bool { return report.Request.GetLast() }); got != want {
		r.t.Errorf("the region starts again: %v, want %v", got, want)
	}
}

func TestAVanishedHostIsANoticeUntilItExpires(t *testing.T) {
	r := newRouter(t, "r1")
	r.regions["iad"] = gateway(true, spotA+" dead", spotB+" dead")
	r.finds(fmt.Sprintf("vanished iad/%s iad/%s", spotA, spotB))
	r.regions["iad"] = gateway(true, spotA+" expired", spotB+" expired")
	r.finds("")
}

func TestARegionLearnsOfTheHostsThatOnlyTheRouterReaches(t *testing.T) {
	r := newRouter(t, "r1")
	r.regions["iad"] = func() *regionv1.StatusResponse {
		s := r.joinedNode("w1", true, spotA+" dead", spotB+" dead")()
		s.Nodes = []*regionv1.StatusResponse{{Node: spotA}}
		return s
	}
	r.round()
	if got := strings.Join(r.Reports(false)[0].Request.GetReached(), " "); got != spotA {
		t.Errorf("reached %q, want %s", got, spotA)
	}
}

func TestEveryReportHasTheProtocolAndTheFieldReplaced(t *testing.T) {
	r := newRouter(t, "r1")
	r.regions["iad"] = r.joinedNode("w1", true)
	r.round()
	if got := r.Reports(false)[0].Request; got.GetRoutersProtocol() != 5 || got.Replaced == nil {
		t.Errorf("the report is %v", got)
	}
}

// replaced returns a router whose region has lost its only host, and has a new one that waits for it.
func replaced(t *testing.T, old string) *router {
	r := newRouter(t, "r1")
	r.regions["iad"] = r.joinedNode(old, true)
	r.finds("")
	r.regions["iad"] = r.joinedNode(spotB, false)
	r.lapse = time.Minute
	r.startsAgain(0, false)
	return r
}

func TestANodeThatIsNoNewcomerStartsAgainOnceARouterHasMissedItsPeersForTenMinutes(t *testing.T) {
	r := replaced(t, spotA)
	r.now = r.now.Add(time.Hour)
	r.restart()
	r.startsAgain(9*time.Minute, false)
	r.startsAgain(time.Minute, true)
	r.restart()
	r.startsAgain(0, true)
	r.lapse = 0 // the global nodes hear the old host
	r.startsAgain(0, false)
}

func TestARegionStartsAgainAMinuteAfterItsLastHostHasStopped(t *testing.T) {
	r := replaced(t, spotA)
	r.Stopped("iad", spotA)
	r.startsAgain(50*time.Second, false)
	r.startsAgain(10*time.Second, true)
}

func TestARegionWaitsForAPermanentHost(t *testing.T) {
	r := replaced(t, "w1")
	r.Stopped("iad", "w1")
	r.startsAgain(48*time.Hour, false)
}

func TestARegionThatStartsWithoutItsTablesIsAnAlarm(t *testing.T) {
	for name, end := range map[string]func(*regionv1.StatusResponse){
		"until the rows are back": func(s *regionv1.StatusResponse) { s.OldestSharedBoot = new(uint64(100)) },
		"until it starts over":    func(s *regionv1.StatusResponse) { s.StartedOver = true },
		"until it is reseeded":    func(s *regionv1.StatusResponse) { s.Generation = &clusterv1.Generation{Number: 2, Bits: 99} },
	} {
		t.Run(name, func(t *testing.T) {
			r := replaced(t, spotA)
			change := func(*regionv1.StatusResponse) {}
			r.regions["iad"] = func() *regionv1.StatusResponse {
				s := r.joinedNode(spotB, true)()
				s.OldestSharedBoot = new(uint64(200)) // its schema files have created the tables again
				change(s)
				return s
			}
			r.lapse = 0
			r.finds("region-lost-tables region iad")
			r.restart()
			r.now = r.now.Add(48 * time.Hour)
			r.finds("region-lost-tables region iad")
			change = end
			r.finds("")
		})
	}
}

func TestExpiredHostsKeepNoLiveOneOutOfTheRoster(t *testing.T) {
	r := newRouter(t, "r1")
	for _, state := range []string{"dead", "expired"} {
		var members []string
		for i := range health.MaxNodes {
			members = append(members, fleet.ShortLivedName("old", fmt.Sprint(i))+" "+state)
		}
		r.regions["iad"] = r.joinedNode(spotA, true, members...)
		r.round()
	}
	r.regions["iad"] = r.joinedNode(spotB, false)
	r.round()
	if len(r.Reports(false)) == 0 {
		t.Error("the new gateway gets no report, so its region never evicts a host")
	}
}

func TestARegionIsVacantWhileAllItsHostsHaveExpired(t *testing.T) {
	for host, expires := range map[string]bool{spotA: true, "w1": false} {
		r := replaced(t, host)
		vacant := func(after time.Duration, want bool) {
			t.Helper()
			r.now = r.now.Add(after)
			if got := r.round().Regions[0].Vacant; got != want {
				t.Errorf("%s: vacant is %v", host, got)
			}
		}
		r.regions["iad"] = noGateway
		vacant(9*time.Minute, false)
		vacant(time.Minute, expires)
		r.regions["iad"] = r.joinedNode(host, true)
		vacant(0, false)
	}
}

func TestARegionDoesNotWaitTenMinutesForAHostWhoseAddressAnotherHas(t *testing.T) {
	r := withIssuer(t)
	r.regions["iad"] = r.joinedNode(spotA, true)
	r.issuerLists("region", r.joinsAndRuns(spotA))
	r.answerWith(func(health.Target) health.Answer {
		return health.Answer{Reach: "answered", From: health.Target{Role: "region", Region: "iad", Name: r.regions["iad"]().GetNode()}}
	})
	r.round()
	r.regions["iad"] = r.joinedNode(spotB, false)
	r.lapse = time.Minute
	r.startsAgain(0, false)
	r.startsAgain(time.Minute, true)
}

func TestARegionCannotPutAnInvalidNameIntoTheRostersFile(t *testing.T) {
	r := newRouter(t, "r1")
	name := strings.Repeat("x", 1<<20)
	r.regions["iad"] = r.joinedNode(name, true)
	r.round()
	if data, _ := r.Encode(); len(data) >= len(name) {
		t.Errorf("the file has %d bytes", len(data))
	}
}
