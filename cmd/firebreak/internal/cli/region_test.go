package cli_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/brake"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// routerOf starts a real router and returns the flags that address it.
func (f *fleet) routerOf(global string) []string {
	f.t.Helper()
	addr, _ := f.Router("r1", global)
	return []string{"--router", addr}
}

// reporter is a gateway's report session that the test controls.
type reporter struct {
	t      *testing.T
	stream globalpb.ReportService_ReportClient
	g      *clusterpb.Generation
}

// report starts a report session. end returns once the global node has ended the session.
func (f *fleet) report(addr, region string, g *clusterpb.Generation) (r *reporter, end func()) {
	f.t.Helper()
	conn, err := rpc.Dial(addr, f.Source(identity.ID{Role: identity.Gateway, Region: region, Name: "w1"}), identity.HasRole("acme", identity.Global))
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { _ = conn.Close() })
	stream, err := globalpb.NewReportServiceClient(conn).Report(f.t.Context(), grpc.WaitForReady(true))
	if err != nil {
		f.t.Fatal(err)
	}
	r = &reporter{f.t, stream, g}
	r.send(&globalpb.ReportRequest{Part: &globalpb.ReportRequest_Hello{Hello: &globalpb.ReportHello{Region: region, Reporter: "w1", Generation: g}}})
	return r, func() {
		for err := stream.CloseSend(); err == nil; {
			_, err = stream.Recv()
		}
		_ = conn.Close()
	}
}

func (r *reporter) send(m *globalpb.ReportRequest) {
	r.t.Helper()
	if err := r.stream.Send(m); err != nil {
		r.t.Fatal(err)
	}
}

// apps reports n apps with a class and a timestamp. It returns how many reports
// were accepted.
func (r *reporter) apps(n int, class uint32, timestamp time.Time) uint64 {
	r.t.Helper()
	batch := &globalpb.PresenceBatch{}
	for i := range n {
		p := &globalpb.Presence{App: fmt.Sprintf("app-%d", i), Class: class, Stamp: uint64(timestamp.UnixMilli()), Reporter: "w1", Generation: r.g}
		if class == 0 {
			p.SinceUnixMs = timestamp.UnixMilli()
		}
		batch.Presence = append(batch.Presence, p)
	}
	r.send(&globalpb.ReportRequest{Part: &globalpb.ReportRequest_Presence{Presence: batch}})
	for {
		m, err := r.stream.Recv()
		if err != nil {
			r.t.Fatal(err)
		}
		if a := m.GetAccepted(); a != nil {
			return a.GetPresence()
		}
	}
}

// An operator runs the command that the alarm names, and the alarm ends.
func TestTheAlarmOfTheBrakeNamesTheCommandThatEndsIt(t *testing.T) {
	f := newFleet(t)
	g1, _ := f.Global("g1")
	as := f.as(identity.Operator)
	at := append([]string{"--node", g1.GRPC}, as...)
	addRegion(t, "ams --generation 1-00000000000000ff", at...)
	r, _ := f.report(g1.GRPC, "ams", &clusterpb.Generation{Number: 1, Bits: 0xff})
	r.apps(60, 1, time.Now().Add(-2*brake.MinAge))
	if n := r.apps(60, 0, time.Now()); n != 30 {
		t.Fatalf("%d of 60 withdrawals went through, want 30", n)
	}
	asks := f.routerOf(g1.GRPC)
	var list []struct{ Held []string }
	comesTo(t, func(o outcome) bool {
		return json.Unmarshal([]byte(o.out), &list) == nil && len(list) == 1 && len(list[0].Held) == 30
	}, words("region list -o json", at...)...)
	comesTo(t, func(o outcome) bool {
		return o.code == exit.Partial && strings.Contains(o.out, "ams") && strings.Contains(o.out, "held")
	}, words("where "+list[0].Held[0], append(asks, as...)...)...)
	status := run(t, "", words("status", at...)...)
	command := regexp.MustCompile(`firebreak (region release \w+)`).FindStringSubmatch(status.out + status.err)
	if command == nil {
		t.Fatalf("status names no command: %+v", status)
	}
	if got := run(t, "", words(command[1], at...)...); !ok(got) || !strings.Contains(got.out, "30 delayed app removals will be applied") {
		t.Fatalf("%s: %+v", command[0], got)
	}
	eventually(t, "all withdrawals stand after the release", func() bool { return r.apps(60, 0, time.Now()) == 60 })
	comesTo(t, func(o outcome) bool { return ok(o) && !strings.Contains(o.out, "withdrawals held") }, words("region list", at...)...)
}

func TestARegionIsRemovedAtAnyGlobalNodeOnceItsGatewaysAreGone(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	g1, _ := f.Global("g1")
	g2, _ := f.Global("g2", g1.Gossip)
	as := f.as(identity.Operator)
	at1, at2 := append([]string{"--node", g1.GRPC}, as...), append([]string{"--node", g2.GRPC}, as...)
	addRegion(t, "ams --generation 1-00000000000000ff", at1...)
	comesTo(t, func(o outcome) bool { return strings.Contains(o.out, "ams") }, words("region list", at2...)...)
	r, end := f.report(g2.GRPC, "ams", &clusterpb.Generation{Number: 1, Bits: 0xff})
	r.apps(3, 1, time.Now())
	if got := run(t, "", words("region remove ams", at2...)...); got.code != exit.Failed || !strings.Contains(got.err, "stop its nodes first") {
		t.Errorf("remove while a gateway is connected: %+v", got)
	}
	end()
	once(t, func(o outcome) bool {
		return o.code == exit.Failed && strings.Contains(o.err, "firebreak leave region/ams --force")
	}, words("region remove ams", at2...)...)
	once(t, ok, words("leave region/ams --force", at2...)...)
	comesTo(t, func(o outcome) bool { return ok(o) && !strings.Contains(o.out, "ams") }, words("region list", at1...)...)
	for _, line := range []string{"region remove ams --force", "region release ams", "region drain nowhere"} {
		if got := run(t, "", words(line, at1...)...); got.code != exit.NotFound {
			t.Errorf("%s: %+v, want exit code %d", line, got, exit.NotFound)
		}
	}
	if got := run(t, "", words("region add ams", at1...)...); !strings.Contains(got.out, "1-00000000000000ff") {
		t.Errorf("added again it has another generation: %+v", got)
	}
	comesTo(t, func(o outcome) bool { return strings.Contains(o.out, "1-00000000000000ff  0") }, words("region list", at2...)...)
	if got := run(t, "", words("region drain ams", at1...)...); !ok(got) {
		t.Errorf("drain: %+v", got)
	}
	comesTo(t, func(o outcome) bool { return strings.Contains(o.out, "draining until it is undone") }, words("region list", at2...)...)
	if got := run(t, "", words("region undrain ams", at2...)...); !ok(got) {
		t.Errorf("undrain: %+v", got)
	}
	comesTo(t, func(o outcome) bool { return !strings.Contains(o.out, "draining") }, words("region list", at1...)...)
}

func TestADrainSaysWhichRegionsAreLeft(t *testing.T) {
	f := newFleet(t)
	g, _ := f.Global("g1")
	at := append([]string{"--node", g.GRPC}, f.as(identity.Operator)...)
	addRegion(t, "empty", at...)
	for _, region := range []string{"ams", "iad", "staging"} {
		addRegion(t, region+" --generation 1-0000000000000007", at...)
		f.worker(region, "w1", g.GRPC).says("publish m1 --app web", 0)
	}
	addRegion(t, "silent --generation 1-00000000000000ff", at...)
	r, _ := f.report(g.GRPC, "silent", &clusterpb.Generation{Number: 1, Bits: 0xff})
	r.apps(2, 1, time.Now()) // it never confirms its report
	conn, err := rpc.Dial(g.GRPC, f.Source(identity.ID{Role: identity.Operator, Name: "me"}), identity.HasRole("acme", identity.Global))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	eventually(t, "three regions have confirmed their app", func() bool {
		list, _ := globalpb.NewDirectoryServiceClient(conn).ListRegions(t.Context(), &globalpb.ListRegionsRequest{})
		lacks := func(r *globalpb.RegionInfo) bool { return r.GetApps() == 0 || len(r.GetReporters()) == 0 }
		return len(slices.DeleteFunc(list.GetRegions(), lacks)) == 3
	})
	for _, step := range []struct{ line, out, err string }{
		{"region set staging", "", "give a setting"},
		{"region set stagign --home-only", "", "not in the list"},
		{"region set staging --home-only", "is home-only", ""},
		{"region list", "home-only", ""},
		{"region drain ams", "has 1 app; not answering: silent; left to take traffic: iad\n", "no router could check"},
		{"region drain iad", "other drained regions: ams; not answering: silent\n", "no region is left"},
		{"region set staging --home-only=false", "is open", ""},
		{"region undrain ams", "other drained regions: iad; not answering: silent; left to take traffic: ams, staging\n", ""},
	} {
		got := run(t, "", words(step.line, at...)...)
		if !strings.Contains(got.out, step.out) || !strings.Contains(got.err, step.err) || ok(got) != (step.out != "") {
			t.Errorf("%s: %+v, want %q and %q", step.line, got, step.out, step.err)
		}
	}
}

func TestAGlobalNodeThatIsGoneIsEvictedFromStatus(t *testing.T) {
	f := newFleet(t)
	g1, _ := f.Global("g1")
	_, stop := f.Global("g2", g1.Gossip)
	at := append([]string{"--node", g1.GRPC}, f.as(identity.Operator)...)
	comesTo(t, func(o outcome) bool { return strings.Contains(o.out, `"g2"`) }, words("status -o json", at...)...)
	if got := run(t, "", words("worker evict g1", at...)...); got.code != exit.Failed {
		t.Errorf("evict the node that is asked: %+v", got)
	}
	stop()
	comesTo(t, hasLost("g1", "g2"), words("status -o json", at...)...)
	once(t, ok, words("worker evict g2", at...)...)
	if got := run(t, "", words("status -o json", at...)...); strings.Contains(got.out, `"g2"`) {
		t.Errorf("status still has it: %s", got.out)
	}
	if got := run(t, "", words("worker evict g2", at...)...); got.code != exit.NotFound {
		t.Errorf("evict it again: %+v", got)
	}
}

// This test follows docs/runbooks/global-gone.md.
func TestRegionsComeBackAfterGlobalLostItsDisks(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	g1, stop := f.Global("g1")
	as := f.as(identity.Operator)
	at := append([]string{"--node", g1.GRPC}, as...)
	addRegion(t, "ams --generation 1-00000000000000ff", at...)
	r, _ := f.report(g1.GRPC, "ams", &clusterpb.Generation{Number: 1, Bits: 0xff})
	r.apps(3, 1, time.Now())
	asks := append(f.routerOf(g1.GRPC), as...)
	knows := func(o outcome) bool { return strings.Contains(o.out, "ams") }
	comesTo(t, knows, words("where app-1", asks...)...)
	stop()
	if err := os.RemoveAll(filepath.Join(f.Dir, "g1")); err != nil {
		t.Fatal(err)
	}
	f.GlobalAt(g1.GRPC, "g1")
	command := regexp.MustCompile(`firebreak (region add ams --generation [0-9a-f-]+)`)
	told := comesTo(t, func(o outcome) bool { return command.MatchString(o.out) }, words("status", asks...)...)
	if got := run(t, "", words("where app-1", asks...)...); !knows(got) {
		t.Errorf("the router forgot the app: %+v", got)
	}
	comesTo(t, ok, words("region list", at...)...)
	once(t, ok, words(command.FindStringSubmatch(told.out)[1], at...)...)
	again, _ := f.report(g1.GRPC, "ams", &clusterpb.Generation{Number: 1, Bits: 0xff})
	if n := again.apps(3, 1, time.Now()); n != 3 {
		t.Errorf("%d of 3 apps are taken after the region was added again", n)
	}
	comesTo(t, func(o outcome) bool { return o.out != "" && !command.MatchString(o.out) }, words("status", asks...)...)
}

// This happens if the configuration files have the generation from before a
// reseed, and the disks are new.
func TestARegionInAnOldGenerationSaysWhichOneCounts(t *testing.T) {
	f := newFleet(t)
	g, _ := f.Global("g1")
	const now = "2-00000000000000ff"
	addRegion(t, "iad --generation "+now, append(f.as(identity.Operator), "--node", g.GRPC)...)
	w := f.worker("iad", "w1", g.GRPC)
	remedy := "is in 1-0000000000000007: to restart that node with an empty database, run: firebreak region reseed iad --join "
	comesTo(t, func(o outcome) bool { return strings.Contains(o.out, remedy) }, words("status --socket "+w.socket)...)
}
