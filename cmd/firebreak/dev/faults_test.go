package dev

import (
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/alone"
)

// two is a session of two small regions under traffic.
func two(t *testing.T, script string) *session {
	t.Helper()
	s := small(t, filepath.Join(t.TempDir(), "dev"))
	s.spec.Regions = []fleet.Region{"iad", "ams"}
	s.rate, s.exitAfter = 40, 4*time.Second
	if script != "" {
		s.script = writeFile(t, script)
	}
	return s
}

// everyFault is what a region and the tiers above it go through.
const everyFault = `
0s     storm region iad
1s     heal
2s     kill region iad
3500ms heal
3500ms upgrade region iad at-once
4s     delay globals 20ms
4s     loss region iad 5%
4500ms heal
4500ms partition region iad
5500ms heal
5500ms stop node iad/iad-2
6s     mass-delete node iad/iad-1
6500ms kill globals
` // the end heals the last ones

// A node is not its host: edges that know a region's machines go on reaching
// them while every node of it is dead, and while all are upgraded at once.
func TestFaultsTouchTheirRegionAloneFailNoRequestAndHeal(t *testing.T) {
	alone.Require(t)
	for name, processes := range map[string]bool{"in one process": false, "processes": true} {
		t.Run(name, func(t *testing.T) {
			s := two(t, everyFault)
			s.warm = true
			if s.processes = processes; processes {
				s.binary = nodeBinary(t)
			}
			s.requests, s.exitAfter, s.latency = 60, 0, writeFile(t, "* * 1ms\n")
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			done := launch(ctx, t, s)
			await(t, done, func() bool {
				return s.faults.Count() == strings.Count(everyFault, "\n")-1-strings.Count(everyFault, "heal")
			})
			stop() // it heals, and checks
			if err := <-done; err != nil {
				t.Fatal(err)
			}
			r := readReport(t, s.report)
			if e := r.Edges; e.Errors != 0 || e.Regions["iad"].Requests < 20 || e.WrongMachine != 0 {
				t.Errorf("counted %+v", e)
			}
			checkVerdicts(t, r.Faults)
		})
	}
}

// checkVerdicts checks those of everyFault.
func checkVerdicts(t *testing.T, faults []lab.Verdict) {
	t.Helper()
	byName := map[string]lab.Verdict{}
	for _, v := range faults {
		byName[v.Fault] = v
		if !v.OK || slices.Contains(v.Touched, "ams") || v.Healed <= v.Began {
			t.Errorf("%s: %+v", v.Fault, v)
		}
	}
	if len(faults) != 9 {
		t.Errorf("%d faults in the report", len(faults))
	}
	for name, restarts := range map[string]int64{"kill region iad": 2, "upgrade region iad at-once": 2, "partition region iad": 0, "stop node iad/iad-2": 1} {
		if got := byName[name].Regions["iad"].Restarts; got != restarts {
			t.Errorf("%s: %d nodes ended, want %d", name, got, restarts)
		}
	}
	if v := byName["partition region iad"]; v.Healed-v.Began < 1 {
		t.Errorf("the partition lasted %.3f s, want 1 s", v.Healed-v.Began)
	}
	if storm := byName["storm region iad"]; storm.Written < 50 || storm.Nodes != 2 {
		t.Errorf("the storm wrote %d rows at %d nodes", storm.Written, storm.Nodes)
	}
}

// A verdict that cannot fail is worth nothing.
func TestTheCheckFailsIfAFaultTouchesAnotherRegion(t *testing.T) {
	t.Parallel()
	s := two(t, "0s kill node iad/iad-2\n")
	s.rate, s.exitAfter = 0, 0
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := launch(ctx, t, s)
	await(t, done, func() bool { return len(s.federation.Down()) == 1 })
	if err := s.federation.Kill(t.Context(), s.federation.Plan().In("ams")[1]); err != nil {
		t.Fatal(err)
	}
	stop() // it heals, and checks
	err := <-done
	if err == nil || !strings.Contains(err.Error(), "fault kill node iad/iad-2: region ams was touched: 1 nodes ended") {
		t.Errorf("the check said %v", err)
	}
	if r := readReport(t, s.report); r.OK || !slices.Contains(r.Faults[0].Touched, "ams") {
		t.Errorf("ok %v, %+v", r.OK, r.Faults)
	}
}

// await waits until ok holds, while a session runs.
func await(t *testing.T, done <-chan error, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for !ok() {
		select {
		case <-tick.C:
		case err := <-done:
			t.Fatalf("it ended by itself: %v", err)
		}
	}
}

func TestBadFaultsAreRefusedBeforeAnythingStarts(t *testing.T) {
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"--script", writeFile(t, "1s heal\n2s explode\n")}, `line 2: unknown fault "explode"`},
		{[]string{"--script", writeFile(t, "1s kill region lhr\n")}, `line 1: kill: there is no region "lhr"`},
		{[]string{"--script", writeFile(t, "1s poison region lhr\n")}, `line 1: poison: there is no region "lhr"`},
		{[]string{"--script", "/nowhere/script"}, "--script: open /nowhere/script"},
		{[]string{"--latency", "/nowhere/map"}, "--latency /nowhere/map: open"},
		{[]string{"--latency", writeFile(t, "iad lhr 5ms\n")}, `line 1: there is no site "lhr"`},
		{[]string{"--flat", "--workers", "90"}, "workers: 270 is not in"},
		{[]string{"--regions", "iad,iad"}, "iad is named twice"},
		{[]string{"--workers", "0"}, "workers: 0"},
		{[]string{"--regions", many(65)}, "regions: 65 is not in 0..64"},
		{[]string{"--edge", "30"}, "for a number of edges, write --edges 30"},
		{[]string{"--edges", "haproxy"}, "to run that proxy, write firebreak dev --edge haproxy"},
		{[]string{"--edges", "0"}, `--edges "0": want a number in 1..256`},
		{[]string{"compare", "--fault", "poison-edge burn"}, `"burn": want hang or crash`},
		{[]string{"compare"}, "--fault: want one"},
		{[]string{"compare", "--fault", "explode", "--duration", "1s", "-o", "xml", "--traffic", "x"}, `unknown fault "explode"`},
		{[]string{"compare", "--fault", "delay"}, "want a time"},
	} {
		args := c.args
		data := filepath.Join(t.TempDir(), "dev")
		if args[0] != "compare" {
			args = append(args, "--data", data)
		}
		_, code, errText := command(t, args...)
		if code != 2 || !strings.Contains(errText, c.want) {
			t.Errorf("%v: exit %d, %s", c.args, code, errText)
		}
		if exists(filepath.Join(data, "iad")) {
			t.Errorf("%v: something was started", c.args)
		}
	}
}

// many names n regions.
func many(n int) string {
	var out []string
	for i := range n {
		out = append(out, "r"+strings.Repeat("x", i%8)+string(rune('a'+i/8)))
	}
	return strings.Join(out, ",")
}

func TestCompareShowsThatOneRegionKeepsItsMassDelete(t *testing.T) {
	if testing.Short() {
		t.Skip("runs two federations one after the other, 20 s")
	}
	t.Parallel()
	out, code, errText := command(t, "compare", "--fault", "mass-delete", "--regions", "iad,ams", "--workers", "1", "--duration", "4s", "--traffic", "60/s", "--requests", "off", "-o", "json")
	if code != 0 {
		t.Fatalf("exit %d: %s", code, errText)
	}
	var got table
	if err := json.Unmarshal([]byte(out), &got); err != nil {
		t.Fatal(err)
	}
	if got.TwoLevels.Touched != 1 || got.Flat.Touched != 2 || got.Flat.Rows <= got.TwoLevels.Rows || got.Fault != "mass-delete region iad" {
		t.Errorf("%+v", got)
	}
}

func TestAnInterruptedCompareSaysSo(t *testing.T) {
	t.Parallel()
	ctx, stop := context.WithCancel(t.Context())
	stop()
	c := comparison{fault: "storm", output: "table", flags: flags{
		regions: []string{"iad"}, workers: 1, globals: 1, routers: 1, traffic: "1/s", requestRate: "off", moveRate: "off", brakes: "observe", exitAfter: 5 * time.Second,
	}}
	o, what, err := c.options()
	if err != nil {
		t.Fatal(err)
	}
	o.data = filepath.Join(t.TempDir(), "dev")
	if _, err := c.measure(ctx, o, what, newProgress(testWriter{t})); err == nil {
		t.Error("it made a table of nothing")
	}
}
