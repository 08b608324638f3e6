package cli_test

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func unreachable(region string, age time.Duration) *routerpb.RegionInfo {
	return &routerpb.RegionInfo{Region: region, Coverage: &clusterpb.Coverage{
		Region: region, State: clusterpb.CoverageState_COVERAGE_STATE_UNREACHABLE, AgeMs: age.Milliseconds(), Detail: "no gateway answered",
	}}
}

func TestStatusShowsARegionThatIsDown(t *testing.T) {
	f := newFleet(t)
	addr := f.ServeRouter(&fakeRouter{status: &routerpb.StatusResponse{Node: "r1", Ready: true, Regions: []*routerpb.RegionInfo{unreachable("ams", 25*time.Second)}}})
	got := run(t, "", words("status --router "+addr, f.as(identity.Operator)...)...)
	if got.code != 4 || !strings.Contains(got.out, "Region not answering: region ams (critical") {
		t.Error(got)
	}
}

func TestStatusOfAGlobalNodeShowsARegionThatIsDown(t *testing.T) {
	f := newFleet(t)
	addr := f.Serve(identity.ID{Fleet: "acme", Role: identity.Global, Name: "g1"}, func(s grpc.ServiceRegistrar) {
		globalpb.RegisterDirectoryServiceServer(s, &fakeDirectory{regions: []*globalpb.RegionInfo{
			{Region: "iad", ConfirmedAgeMs: 900}, {Region: "ams", ConfirmedAgeMs: 25000}, {Region: "fra", ConfirmedAgeMs: -1},
		}})
	})
	got := run(t, "", words("status --node "+addr, f.as(identity.Operator)...)...)
	if got.code != 4 || !strings.Contains(got.out, "region ams (critical, for 25s)") || strings.Contains(got.out, "leave region/") || !strings.Contains(got.out, "region fra") || strings.Contains(got.out, "region iad") {
		t.Error(got)
	}
}

// Gateways report drained workers that the command does not ask.
func TestStatusOfARouterNamesDrainedWorkersAndRegions(t *testing.T) {
	f := newFleet(t)
	gateway := f.ServeRegion(&fakeRegion{ready: true, draining: []string{"w1", "w5"}})
	addr := f.ServeRouter(&fakeRouter{status: &routerpb.StatusResponse{Node: "r1", Ready: true, Regions: []*routerpb.RegionInfo{{Region: "iad", Gateways: []string{gateway}, Coverage: live, Draining: true}}}})
	me := f.as(identity.Operator)
	got := run(t, "", words("status --router "+addr, me...)...)
	first, _, _ := strings.Cut(got.out, "\n")
	if !strings.HasSuffix(first, " Drained: region iad.") || !strings.Contains(got.out, "notice: region iad is drained") {
		t.Errorf("the region's drain is missing: %v", got)
	}
	if !regexp.MustCompile(`(?m)w1 .* ready, draining(.*\n)+region +iad +w5 +draining`).MatchString(got.out) ||
		!strings.HasSuffix(got.err, "needs attention: r1\n") { // the router has given no status of the fleet; a drain is no alarm
		t.Error(got)
	}
	if got := run(t, "", words("status -o json --router "+addr, me...)...); !strings.Contains(got.out, `"draining":["w1","w5"]`) {
		t.Error(got)
	}
}

// The command asks the router, then the gateways that the router knows, and
// then the gateways that those know.
func TestStatusOfARouterAsksTheNodesToo(t *testing.T) {
	f := newFleet(t)
	second, third := f.ServeRegion(&fakeRegion{ready: true, node: "w2"}), fleettest.Nowhere(t)
	first := f.ServeRegion(&fakeRegion{ready: true, node: "w1", members: []*regionpb.Member{
		{Node: "w2", State: "alive", Gateway: second, Behind: 12}, {Node: "w3", State: "dead", StateAgeMs: 40000, Gateway: third}, {Node: "w4", State: "dead"},
	}})
	addr := f.ServeRouter(&fakeRouter{status: &routerpb.StatusResponse{Node: "r1", Ready: true, Regions: []*routerpb.RegionInfo{{Region: "iad", Gateways: []string{first, third}, Coverage: live}}}})
	me := f.as(identity.Operator)
	got := run(t, "", words("status --router "+addr, me...)...)
	if got.code != 4 || !strings.Contains(got.out, "w2") || strings.Count(got.out, "Process not running: iad/w3 (major, for 40s)") != 1 || strings.Count(got.out, "Process not answering: iad/w4 (") != 1 || !strings.Contains(got.out, "firebreak leave w3 --no-revoke --node "+first) {
		t.Error(got)
	}
	got = run(t, "", words("status -o json --router "+addr, me...)...)
	var a struct {
		Nodes     []struct{ Name string }
		Attention []struct {
			Where []string
			What  string
		}
	}
	if err := json.Unmarshal([]byte(got.out), &a); err != nil || len(a.Nodes) != 4 || len(a.Attention) < 1 || a.Attention[0].Where[0] != "iad/w3" {
		t.Errorf("%v (%v)", got, err)
	}
}

// dev.json still contains a node after its eviction.
func TestANodeThatWasEvictedIsNoAlarm(t *testing.T) {
	f := newFleet(t)
	op := f.Files(identity.ID{Fleet: "acme", Role: identity.Operator, Name: "dev"})
	region := &fakeRegion{ready: true, members: []*regionpb.Member{{Node: "w2", State: "dead"}}}
	dev := devfile.Dev{Fleet: "acme", Operator: &devfile.Identity{Cert: op.Cert, Key: op.Key, CA: op.CA}, Nodes: []devfile.Node{
		{Role: "region", Region: "iad", Name: "w1", GRPC: f.ServeRegion(region), PID: 1}, {Role: "region", Region: "iad", Name: "w2", GRPC: fleettest.Nowhere(t), PID: 1},
	}}
	dir := t.TempDir()
	if err := dev.Write(dir); err != nil {
		t.Fatal(err)
	}
	if got := run(t, "", "status", "--dev", dir); got.code != 4 || !strings.Contains(got.out, "firebreak leave w2 --no-revoke --node "+dev.Nodes[0].GRPC+"\n") {
		t.Errorf("dead: %v", got)
	}
	region.members = nil
	if got := run(t, "", "status", "--dev", dir); got.code != 0 || strings.Contains(got.out, "w2") {
		t.Errorf("evicted: %v", got)
	}
}

func TestEqualAlarmsStandThereOnce(t *testing.T) {
	f := newFleet(t)
	long := "36 of 53 apps were withdrawn within 10 minutes, which is more than half of them, so they stay until somebody says that this is meant"
	second := f.ServeRegion(&fakeRegion{ready: true, node: "w2", alarms: []string{long}})
	first := f.ServeRegion(&fakeRegion{ready: false, node: "w1", alarms: []string{long}, members: []*regionpb.Member{{Node: "w2", State: "alive", Gateway: second}}})
	addr := f.ServeRouter(&fakeRouter{status: &routerpb.StatusResponse{Node: "r1", Ready: true, Regions: []*routerpb.RegionInfo{{Region: "iad", Gateways: []string{first}, Coverage: live}}}})
	got := run(t, "", words("status --router "+addr, f.as(identity.Operator)...)...)
	if strings.Count(got.out, long) != 1 || !strings.Contains(got.out, "iad/w1 and iad/w2") || got.code != 4 {
		t.Error(got)
	}
	_, table, _ := strings.Cut(got.out, "\nROLE ")
	for line := range strings.Lines(table) {
		if len(line) > 120 {
			t.Errorf("a long reason widens the table: %q", line)
		}
	}
}

func TestStatusShowsACertificateThatEndsSoon(t *testing.T) {
	f := newFleet(t)
	ends := time.Now().Add(3 * 24 * time.Hour)
	addr := f.ServeRouter(&fakeRouter{status: &routerpb.StatusResponse{Node: "r1", Ready: true, CertificateEndsUnixMs: ends.UnixMilli()}})
	got := run(t, "", words("status --router "+addr, f.as(identity.Operator)...)...)
	if !strings.Contains(got.out, "ready, certificate expires "+ends.UTC().Format(time.DateOnly)) {
		t.Error(got)
	}
}

func TestMachineGetFindsTheRegion(t *testing.T) {
	f := newFleet(t)
	me := f.as(identity.Operator)
	for _, c := range []struct {
		name   string
		region *fakeRegion
		down   bool
		code   int
		says   string
	}{
		{"found", &fakeRegion{ready: true, listed: []*regionpb.Machine{{Id: "m1", Worker: "w1", App: "web", WhyNot: []string{"health"}}}}, true, 0, "iad/w1"},
		{"nowhere", &fakeRegion{ready: true}, false, 3, "not found"},
		{"a region is down", &fakeRegion{ready: true}, true, 4, "region ams"},
		{"a node that may lack some", &fakeRegion{}, false, 4, "too few peers"},
	} {
		regions := []*routerpb.RegionInfo{{Region: "iad", Gateways: []string{f.ServeRegion(c.region)}, Coverage: live}}
		if c.down {
			regions = append(regions, &routerpb.RegionInfo{Region: "ams", Gateways: []string{fleettest.Nowhere(t)}})
		}
		addr := f.ServeRouter(&fakeRouter{known: regions})
		if got := run(t, "", words("machine get m1 --router "+addr, me...)...); got.code != c.code || !strings.Contains(got.out+got.err, c.says) {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}

// The process runs but refuses this caller. Advice to start or evict it would
// be wrong.
func TestWhoMayNotAskIsNotToldToStartIt(t *testing.T) {
	addr := newFleet(t).ServeRegion(&fakeRegion{})
	got := run(t, "", words("status --node "+addr, newFleet(t).as(identity.Operator)...)...)
	if got.code != 6 || !strings.Contains(got.out, "requests from this command are denied: ") || strings.Contains(got.out, "Start the process") {
		t.Error(got)
	}
	if !strings.Contains(got.out, "If your certificate was revoked") {
		t.Errorf("revocation is not named: %v", got)
	}
}

func TestStatusWithoutItsRouterSaysThatTheFleetIsUnknown(t *testing.T) {
	f := newFleet(t)
	router := fleettest.Nowhere(t)
	got := run(t, "", words("status --router "+router, f.as(identity.Operator)...)...)
	want := "Router not answering: " + router + ". The rest of the fleet is unknown: ask a node with --node or --socket.\n"
	if got.code != 5 || !strings.HasPrefix(got.out, want) {
		t.Error(got)
	}
}

// The router has asked every process. This host may be unable to reach any of
// them.
func TestStatusIsWhatTheRouterSaysOfTheWholeFleet(t *testing.T) {
	f := newFleet(t)
	fleet := &routerpb.FleetResponse{Complete: true, Processes: []*routerpb.Process{
		{Role: "region", Region: "iad", Name: "w7", State: "alive", NodeStatus: &regionpb.StatusResponse{Node: "w7", Fit: true, Rows: 12, Version: "v9"}},
		{Role: "global", Name: "g1", State: "alive", GlobalStatus: &globalpb.StatusResponse{Node: "g1", Serving: true}},
		{Role: "router", Name: "r1", State: "alive", RouterStatus: &routerpb.StatusResponse{Node: "r1", Ready: true}},
	}}
	addr := f.ServeRouter(&fakeRouter{fleet: fleet})
	me := f.as(identity.Operator)
	got := run(t, "", words("status --router "+addr, me...)...)
	if got.code != 0 || !strings.HasPrefix(got.out, "Nothing needs attention.\n") || !strings.Contains(got.out, "w7") || !strings.Contains(got.out, "g1") {
		t.Errorf("all is well: %v", got)
	}
	fleet.Processes[1].State = "unreachable"
	fleet.Troubles = []*routerpb.Trouble{{
		Kind: "node-silent", Where: []string{"g1"}, SinceUnixMs: time.Now().Add(-time.Hour).UnixMilli(),
		Severity: "warning", Title: "Node down: g1", Text: "Start g1.",
		What: "Start g1. If not: x", Commands: []string{"firebreak status"}, Danger: "If not: x",
	}}
	got = run(t, "", words("status --router "+addr, me...)...)
	if got.code != 4 || !strings.HasPrefix(got.out, "Node down: g1.\n") || !strings.Contains(got.out, "Start g1.") || !strings.Contains(got.err, "needs attention: g1") {
		t.Errorf("a global node is gone: %v", got)
	}
	got = run(t, "", words("status -o json --router "+addr, me...)...)
	if strings.Index(got.out, `"role":"router"`) > strings.Index(got.out, `"role":"region"`) {
		t.Errorf("the router that was asked does not stand first: %s", got.out)
	}
	for _, want := range []string{`"kind":"node-silent"`, `"commands":["firebreak status"]`, `"danger":"If not: x"`, `"version":"v9"`, `"rows":12`} {
		if !strings.Contains(got.out, want) {
			t.Errorf("the JSON lacks %s: %s", want, got.out)
		}
	}
}
