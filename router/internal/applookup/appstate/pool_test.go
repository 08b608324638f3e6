package appstate_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/internal/applookup/appstate"
)

// script is a router that sends these messages.
type script struct {
	messages []*routerv1.WatchResponse
}

func (s script) Watch(stream routerv1.RouterService_WatchServer) (err error) {
	for i := 0; err == nil && i < len(s.messages); i++ {
		err = stream.Send(s.messages[i])
	}
	return err
}

// started returns the message of a machine whose id is its region.
func started(region, address string) *routerv1.WatchResponse {
	return &routerv1.WatchResponse{App: "web", Region: region, Event: &routerv1.WatchResponse_Machine{Machine: &regionv1.Machine{
		Worker: "w1", Id: region, State: regionv1.MachineState_MACHINE_STATE_STARTED, Current: true, Routable: true,
		Addresses: []string{address}, Services: []*regionv1.Service{{Port: 80}},
	}}}
}

func asleep(region string) *routerv1.WatchResponse {
	resp := started(region, "10.0.0.9")
	m := resp.GetMachine()
	m.State = regionv1.MachineState_MACHINE_STATE_STOPPING
	m.Routable = false
	m.Metadata = `{"firebreak":{"asleep":true}}`
	return resp
}

func statusOfAms(status *routerv1.RegionStatus) *routerv1.WatchResponse {
	return &routerv1.WatchResponse{App: "web", Region: "ams", Event: &routerv1.WatchResponse_Status{Status: status}}
}

func describe(pool *poolv1.Pool) string {
	var words []string
	for _, r := range pool.GetRegions() {
		words = append(words, fmt.Sprintf("%s=%v", r.GetName(), r.GetShare()))
	}
	for _, e := range pool.GetAsleep() {
		words = append(words, "asleep:"+e.GetMachine())
	}
	if pool.GetNoMachines() {
		words = append(words, "none")
	}
	if !pool.GetComplete() {
		words = append(words, fmt.Sprint("incomplete:", pool.GetAgeMs()))
	}
	return strings.Join(words, " ")
}

// The proxy's home is iad, and it prefers ams to nrt, because ams has the home's locality.
func TestPool(t *testing.T) {
	type messages = []*routerv1.WatchResponse
	ams, nrt := started("ams", "10.0.0.1"), started("nrt", "10.0.0.2")
	private := started("ams", "10.0.0.3")
	private.GetMachine().Metadata = `{"firebreak":{"home_only":true}}`
	for name, tc := range map[string]struct {
		messages                  messages
		drained, homeOnly, silent bool // ams is
		want                      string
	}{
		"no machine":                 {want: "none"},
		"no machine is known":        {silent: true, want: "incomplete:7000"},
		"the only machine is held":   {messages: messages{statusOfAms(&routerv1.RegionStatus{Held: 1})}},
		"the nearest region":         {messages: messages{ams, nrt}, want: "ams=1"},
		"a drained region":           {messages: messages{ams, nrt}, drained: true, want: "nrt=1"},
		"a home-only region":         {messages: messages{ams}, homeOnly: true, want: "none"},
		"a home-only machine":        {messages: messages{private}, want: "none"},
		"held in a home-only region": {messages: messages{statusOfAms(&routerv1.RegionStatus{Held: 1})}, homeOnly: true, want: "none"},
		"a silent region":            {messages: messages{ams, nrt}, silent: true, want: "nrt=1 incomplete:7000"},
		"a region waits for a trial": {messages: messages{ams, nrt, statusOfAms(&routerv1.RegionStatus{Waits: true})}, silent: true, want: "ams=1 incomplete:7000"},
		"all sleep":                  {messages: messages{asleep("nrt"), asleep("ams"), asleep("iad")}, want: "asleep:iad asleep:ams asleep:nrt"},
		"one sleeps, home-only":      {messages: messages{asleep("ams")}, homeOnly: true, want: "none"},
	} {
		part := coverage.Part{Region: "ams", State: coverage.Live}
		if tc.silent {
			part = coverage.Part{Region: "ams", State: coverage.Stale, Age: 7 * time.Second}
		}
		synced := &routerv1.AppSynced{Complete: !tc.silent, Coverage: []*clusterv1.Coverage{
			part.Proto(), coverage.Part{Region: "iad", State: coverage.Live}.Proto(), coverage.Part{Region: "nrt", State: coverage.Live}.Proto(),
		}}
		end := &routerv1.WatchResponse{Event: &routerv1.WatchResponse_AppSynced{AppSynced: synced}}
		state, err := appstate.Collect(t.Context(), script{messages: append(tc.messages, end)}, "web", &routerv1.WatchHello{}, nil)
		if err != nil {
			t.Fatal(err)
		}
		pool := state.Pool(&routerv1.LookupRequest{App: "web", Home: "iad"}, []*routerv1.RegionInfo{
			{Region: "ams", Locality: "west", Draining: tc.drained, HomeOnly: tc.homeOnly}, {Region: "iad", Locality: "west"}, {Region: "nrt"},
		})
		if got := describe(pool); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestAWatchThatIsCutShortKeepsWhatIsKnownOfEachRegion(t *testing.T) {
	var messages []*routerv1.WatchResponse
	for region, state := range map[string]coverage.State{"live": coverage.Live, "stale": coverage.Stale, "sending": coverage.Live} {
		status := &routerv1.RegionStatus{Coverage: coverage.Part{Region: fleet.Region(region), State: state}.Proto()}
		messages = append(messages, &routerv1.WatchResponse{App: "web", Region: region, Event: &routerv1.WatchResponse_Status{Status: status}})
		if region != "sending" {
			messages = append(messages, &routerv1.WatchResponse{App: "web", Region: region, Event: &routerv1.WatchResponse_Synced{}})
		}
	}
	known := []directory.AppStatus{
		{Region: "live", Class: 1}, {Region: "stale", Class: 1}, {Region: "sending", Class: 1}, {Region: "silent", Class: 1},
		{Region: "without", Part: coverage.Part{Region: "without", State: coverage.Pruned}},
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for want, known := range map[string][]directory.AppStatus{"live stale timeout timeout pruned": known, "timeout": known[4:]} {
		state, err := appstate.Collect(ended, script{messages}, "web", &routerv1.WatchHello{}, known)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, p := range state.Parts {
			got = append(got, p.State.String())
		}
		if strings.Join(got, " ") != want || state.Complete {
			t.Errorf("got %v, want %s; complete is %v", got, want, state.Complete)
		}
	}
}
