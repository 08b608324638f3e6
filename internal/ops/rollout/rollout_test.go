package cli_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/cli"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh/quic"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	flt "github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/region"
)

// rollouts has regions with one real node each, a router that knows them, and a
// fake clock for the command, so that the soak time passes immediately.
type rollouts struct {
	t      *testing.T
	router *fakeRouter
	flags  []string
	nodes  map[string]string   // gRPC address by region
	waited time.Duration       // total of all pauses
	during func(time.Duration) // called in every pause; may be nil
}

func newRollouts(t *testing.T, names ...string) *rollouts {
	t.Helper()
	f := newFleet(t)
	r := &rollouts{t: t, router: &fakeRouter{}, nodes: map[string]string{}}
	for _, name := range names {
		n, err := region.New(t.Context(), region.Config{
			Fleet: "acme", Region: flt.Region(name), Node: flt.Worker(name + "-1"), Generation: quic.Generation{Number: 1, Bits: 7}, Gateway: true,
			Data: filepath.Join(f.Dir, name), Identity: f.Source(identity.ID{Role: identity.Gateway, Region: name, Name: name + "-1"}),
			Gossip: "127.0.0.1:0", GRPC: "127.0.0.1:0", Durability: sqlite.OS, Version: "test",
		})
		if err != nil {
			t.Fatal(err)
		}
		f.Go(n.Run)
		r.nodes[name] = n.Addresses().GRPC
		r.router.known = append(r.router.known, &routerpb.RegionInfo{Region: name, Gateways: []string{r.nodes[name]}, Coverage: covered(name, true)})
	}
	r.flags = append(f.as(identity.Operator), "--router", f.ServeRouter(r.router))
	for _, address := range r.nodes {
		eventually(t, "node is ready", func() bool {
			return run(t, "", append(f.as(identity.Operator), "status", "--node", address)...).code == 0
		})
	}
	return r
}

func covered(region string, is bool) *clusterpb.Coverage {
	c := &clusterpb.Coverage{Region: region, State: clusterpb.CoverageState_COVERAGE_STATE_LIVE}
	if !is {
		c.State, c.Detail = clusterpb.CoverageState_COVERAGE_STATE_UNREACHABLE, "its gateways left"
	}
	return c
}

func (r *rollouts) files(sql string) string {
	r.t.Helper()
	dir := r.t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a.sql"), []byte(sql), 0o600); err != nil {
		r.t.Fatal(err)
	}
	return dir
}

func (r *rollouts) run(line string, more ...string) outcome {
	r.t.Helper()
	var out, errs bytes.Buffer
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	code := cli.Main(ctx, cli.Config{Args: append(words(line, more...), r.flags...), In: strings.NewReader(""), Out: &out, Err: &errs, Version: "test",
		Pause: func(_ context.Context, d time.Duration) error {
			if d <= time.Second { // these short pauses wait for real nodes, so really sleep
				<-time.After(50 * time.Millisecond)
				return nil
			}
			if r.waited += d; r.during != nil {
				r.during(r.waited)
			}
			return nil
		}})
	return outcome{code, out.String(), errs.String()}
}

const (
	flagsTable = "CREATE TABLE flags (name TEXT NOT NULL PRIMARY KEY, value TEXT);"
	withColumn = "CREATE TABLE flags (name TEXT NOT NULL PRIMARY KEY, value TEXT, why TEXT);"
)

func TestRolloutGoesRegionByRegionAndOnWhereItStopped(t *testing.T) {
	r := newRollouts(t, "iad", "fra", "ams")
	all := []string{"--regions", "iad,fra,ams", "--soak", "1m"}
	dir := r.files(flagsTable)
	got := r.run("schema apply "+dir+" -o json", all...)
	if got.code != 0 || strings.Count(got.out, `"state":"in effect","nodes":["`) != 3 || !strings.Contains(got.out, `{"complete":true,`) {
		t.Fatal(got)
	}
	if r.waited < 3*time.Minute || r.waited > 4*time.Minute {
		t.Errorf("regions were watched for %v", r.waited)
	}

	// Region fra has a problem during its soak time.
	dir = r.files(withColumn)
	r.waited, r.during = 0, func(waited time.Duration) {
		if waited > 80*time.Second {
			r.router.known[1].Coverage = covered("fra", false)
		}
	}
	got = r.run("schema apply "+dir, all...)
	again := "firebreak schema apply " + dir + " --regions iad,fra,ams --soak 1m"
	back := "firebreak schema apply FORMER --node "
	for region, want := range map[string][]string{
		"iad": {"in effect", back + r.nodes["iad"]},
		"fra": {"stopped", "its gateways left", "to go on: " + again, back + r.nodes["fra"]},
		"ams": {"waits"},
	} {
		line := ""
		for l := range strings.Lines(got.out) {
			if strings.HasPrefix(l, region) {
				line = l
			}
		}
		for _, w := range want {
			if !strings.Contains(line, w) {
				t.Errorf("%s: %q does not say %q", region, line, w)
			}
		}
	}
	if got.code != 4 || !strings.Contains(got.err, "firebreak: region fra: Region fra answers, but the global nodes have no current report of it. Their reason: its gateways left") {
		t.Errorf("a region in trouble: %v", got)
	}

	// The rollout continues only after the region has recovered.
	r.during = nil
	if got := r.run("schema apply "+dir, all...); got.code != 4 || !strings.Contains(got.err, "its gateways left") {
		t.Errorf("a region that is not covered: %v", got)
	}
	r.router.known[1].Coverage = covered("fra", true)
	got = r.run("schema apply "+dir+" -o json", all...)
	if got.code != 0 || strings.Count(got.out, `"state":"unchanged"`) != 2 || strings.Count(got.out, `"state":"in effect"`) != 1 {
		t.Errorf("the same command again: %v", got)
	}
}

func TestRolloutChangesNothingWhereRegionsDiffer(t *testing.T) {
	r := newRollouts(t, "iad", "fra")
	node := append([]string{"--node", r.nodes["fra"]}, r.flags[:6]...)
	if got := run(t, "", append(words("schema apply "+r.files(flagsTable)), node...)...); got.code != 0 {
		t.Fatal(got)
	}
	got := r.run("schema apply "+r.files(withColumn), "--regions", "iad,fra")
	if got.code != 4 || !strings.Contains(got.err, "region fra: the files would change other things than in region iad") {
		t.Errorf("plans that differ: %v", got)
	}
	if got := run(t, "", append(words("schema history -o json --node "+r.nodes["iad"]), r.flags[:6]...)...); got.out != "{\"changes\":[]}\n" {
		t.Errorf("region iad has changed: %v", got)
	}
	for want, args := range map[string][]string{
		"nullable-key":                     {r.files("CREATE TABLE t (id TEXT PRIMARY KEY)"), "--regions", "iad,fra"},
		`no region "ord": there are iad`:   {r.files(flagsTable), "--regions", "iad,ord"},
		"region iad is named twice":        {r.files(flagsTable), "--regions", "iad,iad"},
		"--soak is the time between":       {r.files(flagsTable), "--soak", "1m"},
		"--regions makes its own plans":    {r.files(flagsTable), "--regions", "iad", "--plan", "x"},
		"asks one region node: give --nod": {r.files(flagsTable)},
	} {
		if got := r.run("schema apply", args...); got.code != 2 || !strings.Contains(got.err, want) {
			t.Errorf("%v: %v", args, got)
		}
	}
}
