package rollout_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/ops/data/rollout"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// fixture has regions, a router that knows them, and a fake clock, so that the
// soak time passes immediately.
type fixture struct {
	routerpb.UnimplementedRouterServiceServer
	t      *testing.T
	fleet  *fleettest.Fleet
	client *client.Client // asks the router

	gateways  map[string]string // gRPC address by region
	uncovered atomic.Value      // name of a region without a current report

	waited time.Duration       // total of all pauses
	during func(time.Duration) // called in every pause; may be nil
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	f := &fixture{t: t, fleet: fleettest.New(t), gateways: map[string]string{}}
	f.client = f.fleet.Client(identity.Operator, client.Settings{Router: []string{f.fleet.ServeRouter(f)}})
	return f
}

// newRealRegions returns regions with one real node each.
func newRealRegions(t *testing.T, names ...string) *fixture {
	f := newFixture(t)
	for _, name := range names {
		f.gateways[name] = f.fleet.Node(name, name+"-1", nil).GRPC
	}
	for _, name := range names {
		node := f.node(name)
		fleettest.Eventually(t, "the node is ready", func() bool {
			s, err := statussurvey.Take(t.Context(), node)
			return err == nil && s.Err() == nil
		})
	}
	return f
}

func (f *fixture) ListRegions(context.Context, *routerpb.ListRegionsRequest) (*routerpb.ListRegionsResponse, error) {
	answer := &routerpb.ListRegionsResponse{}
	for _, name := range slices.Sorted(maps.Keys(f.gateways)) {
		c := &clusterpb.Coverage{Region: name, State: clusterpb.CoverageState_COVERAGE_STATE_LIVE}
		if f.uncovered.Load() == name {
			c.State, c.Detail = clusterpb.CoverageState_COVERAGE_STATE_UNREACHABLE, "its gateways left"
		}
		region := &routerpb.RegionInfo{Region: name, Gateways: []string{f.gateways[name]}, Coverage: c}
		answer.Regions = append(answer.Regions, region)
	}
	return answer, nil
}

// node returns a client that asks the gateway of a region.
func (f *fixture) node(region string) *client.Client {
	return f.fleet.Client(identity.Operator, client.Settings{Node: f.gateways[region]})
}

func (f *fixture) files(sql string) string {
	f.t.Helper()
	dir := f.t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a.sql"), []byte(sql), 0o600); err != nil {
		f.t.Fatal(err)
	}
	return dir
}

func (f *fixture) pause(ctx context.Context, d time.Duration) error {
	if d <= time.Second { // these short pauses wait for real nodes, so really sleep
		return backoff.Wait(ctx, 50*time.Millisecond)
	}
	f.waited += d
	if f.during != nil {
		f.during(f.waited)
	}
	return nil
}

// run returns the result of a rollout, and why it has stopped or not begun.
func (f *fixture) run(dir string, soak time.Duration, regions ...string) (rollout.Result, error) {
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	cfg := rollout.Config{Files: rollout.Files{Dir: dir}, Who: "me", Regions: regions, Soak: soak, Pause: f.pause, Note: f.t.Logf}
	result, err := rollout.Run(ctx, f.client, cfg)
	return result, cmp.Or(err, result.Err())
}

// states returns the state of each region, with the number of its nodes that have the schema.
func states(result rollout.Result) string {
	var all []string
	for _, r := range result.Regions {
		all = append(all, fmt.Sprintf("%s %d", r.State, len(r.Nodes)))
	}
	return strings.Join(all, ", ")
}

func fails(err error, code int, text string) bool {
	return exit.Code(err) == code && strings.Contains(err.Error(), text)
}

const (
	flagsTable = "CREATE TABLE flags (name TEXT NOT NULL PRIMARY KEY, value TEXT);"
	withColumn = "CREATE TABLE flags (name TEXT NOT NULL PRIMARY KEY, value TEXT, why TEXT);"
)

func TestRolloutGoesRegionByRegionAndOnWhereItStopped(t *testing.T) {
	all := []string{"iad", "fra", "ams"}
	f := newRealRegions(t, all...)
	got, err := f.run(f.files(flagsTable), time.Minute, all...)
	if err != nil || !got.Complete || states(got) != "in effect 1, in effect 1, in effect 1" {
		t.Fatalf("%s, %v", states(got), err)
	}
	if f.waited < 3*time.Minute || f.waited > 4*time.Minute {
		t.Errorf("regions were watched for %v", f.waited)
	}

	// Region fra has a problem during its soak time.
	dir := f.files(withColumn)
	f.waited, f.during = 0, func(waited time.Duration) {
		if waited > 80*time.Second {
			f.uncovered.Store("fra")
		}
	}
	got, err = f.run(dir, time.Minute, all...)
	const why = "region fra: Region fra answers, but the global nodes have no current report from it. " +
		"Reason: its gateways left"
	if !fails(err, exit.Partial, why) || got.Complete || states(got) != "in effect 1, stopped 1, waits 0" {
		t.Fatalf("a region in alarm: %s, %v", states(got), err)
	}
	again := "to continue: firebreak schema apply " + dir + " --regions iad,fra,ams --soak 1m"
	back := "FORMER: firebreak schema apply FORMER --node "
	for i, texts := range [][]string{{back + f.gateways["iad"]}, {"its gateways left", again, back + f.gateways["fra"]}} {
		for _, want := range texts {
			if advice := got.Regions[i].Advice(); !strings.Contains(advice, want) {
				t.Errorf("%s: %q does not say %q", all[i], advice, want)
			}
		}
	}

	// The rollout continues only after the region has recovered.
	f.during = nil
	if _, err := f.run(dir, time.Minute, all...); !fails(err, exit.Partial, "its gateways left") {
		t.Errorf("a region that is not covered: %v", err)
	}
	f.uncovered.Store("")
	got, err = f.run(dir, time.Minute, all...)
	if err != nil || states(got) != "unchanged 1, unchanged 1, in effect 1" {
		t.Errorf("the same call again: %s, %v", states(got), err)
	}
}

func TestRolloutChangesNothingWhereRegionsDiffer(t *testing.T) {
	f := newRealRegions(t, "iad", "fra")
	if _, err := rollout.Apply(t.Context(), f.node("fra"), rollout.Files{Dir: f.files(flagsTable)}, "", "me"); err != nil {
		t.Fatal(err)
	}
	_, err := f.run(f.files(withColumn), time.Minute, "iad", "fra")
	if !fails(err, exit.Partial, "region fra: the files would make different changes here than in region iad") {
		t.Errorf("plans that differ: %v", err)
	}
	err = f.node("iad").AskNode(t.Context(), client.Region, func(ctx context.Context, conn *client.Conn) error {
		history, err := conn.Region().SchemaHistory(ctx, &regionpb.SchemaHistoryRequest{})
		if len(history.GetChanges()) > 0 {
			t.Errorf("region iad has changed: %v", history)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
	for _, c := range []struct{ sql, second, want string }{
		{"CREATE TABLE t (id TEXT PRIMARY KEY)", "fra", "nullable-key"},
		{flagsTable, "ord", `unknown region "ord": the regions are fra, iad`},
		{flagsTable, "iad", "region iad is named twice"},
	} {
		if _, err := f.run(f.files(c.sql), time.Minute, "iad", c.second); !fails(err, exit.Usage, c.want) {
			t.Errorf("%v, want %q", err, c.want)
		}
	}
}
