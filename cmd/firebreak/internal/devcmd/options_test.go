package devcmd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/pflag"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/load/trace"
	"github.com/firebreak-dev/firebreak/internal/dev/session"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
)

func parse(t *testing.T, args ...string) (session.Config, error) {
	t.Helper()
	t.Setenv("FIREBREAK_DEV", "/state/dev")
	var f flags
	set := pflag.NewFlagSet("dev", pflag.ContinueOnError)
	f.register(set)
	if err := set.Parse(args); err != nil {
		t.Fatal(err)
	}
	return f.parse(givenIn(set))
}

func TestDefaultsAreASmallFleet(t *testing.T) {
	o, err := parse(t)
	if err != nil {
		t.Fatal(err)
	}
	want := devfleet.Spec{Regions: []fleet.Region{"iad", "ams", "nrt"}, Workers: 3, Globals: 3, Routers: 1}
	if diff := cmp.Diff(want, o.Spec); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if o.Rate != 20 || o.Requests != 50 || o.Seed != 1 || o.Enforce || o.Processes || o.Replay != nil || o.Data != "/state/dev" {
		t.Errorf("got %+v", o)
	}
}

func TestFlagsAreRead(t *testing.T) {
	o, err := parse(t, "--regions", "a,b", "--traffic", "off", "--brakes", "enforce", "--exit-after", "20s", "--data", "/x",
		"--trace", "t.csv", "--trace-columns", "id=x", "--trace-speed", "60000", "--trace-until", "1800000")
	if err != nil {
		t.Fatal(err)
	}
	want := &session.Replay{File: "t.csv", Columns: trace.Columns{ID: "x", App: "app", Create: "create", Delete: "delete"}, Speed: 60_000, Until: 1_800_000e9}
	if diff := cmp.Diff(want, o.Replay); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if !o.Given["regions"] || o.Given["workers"] || o.Rate != 0 || !o.Enforce || o.ExitAfter != 20*time.Second || o.Data != "/x" {
		t.Errorf("got %+v", o)
	}
}

func TestAReplayRunsWithoutRequestsUnlessAsked(t *testing.T) {
	for _, c := range []struct {
		args []string
		want float64
	}{
		{[]string{"--trace", "t.csv"}, 0},
		{[]string{"--trace", "t.csv", "--requests", "30/s"}, 30},
		{[]string{"--requests", "off"}, 0},
	} {
		if o, err := parse(t, c.args...); err != nil || o.Requests != c.want {
			t.Errorf("%v: %v, %v", c.args, o.Requests, err)
		}
	}
}

// All wrong flags of `firebreak dev` are told together.
func TestBadFlagsAreRefusedTogetherWithTheirReasons(t *testing.T) {
	for _, c := range []struct {
		args []string
		want []string
	}{
		{[]string{"--regions", "global,X", "--workers", "0", "--traffic", "fast", "--requests", "x", "--brakes", "maybe", "--exit-after", "-1s", "--checkpoints", "s3://copies/x"},
			[]string{"reserved", `"X"`, "workers: 0", `--traffic: rate "fast"`, `--requests: rate "x"`, `--brakes "maybe"`, "--exit-after -1s", `--checkpoints "s3://copies/x"`}},
		{[]string{"--upgrades", "0s"}, []string{"--upgrades 0s"}},
		{[]string{"--upgrades", "5s", "--script", "f"}, []string{"--upgrades cannot be combined with --script"}},
		{[]string{"--exit-after", "0"}, []string{"--exit-after 0s"}},
		{[]string{"--regions", ""}, []string{"regions: want at least one"}},
		{[]string{"--trace-until", "5", "--trace-speed", "2"}, []string{"--trace-until requires --trace FILE", "--trace-speed requires --trace FILE"}},
		{[]string{"--trace", ""}, []string{"--trace requires --trace FILE"}},
		{[]string{"--trace", "f", "--trace-until", "NaN", "--trace-speed", "0", "--trace-columns", "when=x"},
			[]string{"--trace-until: time \"NaN\" is not finite", "--trace-speed 0", `--trace-columns: trace columns: unknown name "when"`}},
		{[]string{"--trace", "f", "--trace-speed", "NaN"}, []string{"--trace-speed NaN"}},
		{[]string{"--trace", "f", "--trace-until", "-1"}, []string{"negative"}},
	} {
		_, err := parse(t, c.args...)
		if err == nil {
			t.Errorf("%v: taken", c.args)
			continue
		}
		for _, want := range c.want {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%v: %v does not say %q", c.args, err, want)
			}
		}
	}
}

func TestABadTraceIsRefusedBeforeTheDirectoryIsTouched(t *testing.T) {
	data := filepath.Join(t.TempDir(), "dev")
	_, code, errText := command(t, "--data", data, "--trace", writeFile(t, "id,app,create,delete\na,web,5,4\n"))
	if code != 2 || !strings.Contains(errText, ":2: deletion at 4 is before creation at 5") {
		t.Errorf("exit %d: %s", code, errText)
	}
	if exists(data) {
		t.Error("the directory was made")
	}
}

func TestOnlyRatesPerSecondAreTaken(t *testing.T) {
	for in, want := range map[string]float64{"off": 0, "20/s": 20, "0.5/s": 0.5, "10000/s": 10_000} {
		if got, err := parseRate(in); err != nil || got != want {
			t.Errorf("%q: %v, %v", in, got, err)
		}
	}
	for _, in := range []string{"", "20", "on", "0/s", "-1/s", "NaN/s", "Inf/s", "1e9/s", "20/m", "20 /s"} {
		if got, err := parseRate(in); err == nil {
			t.Errorf("%q: taken as %v", in, got)
		}
	}
}

func TestBadFaultsAreRefusedBeforeAnythingStarts(t *testing.T) {
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"--script", writeFile(t, "1s heal\n2s explode\n")}, `line 2: unknown fault "explode"`},
		{[]string{"--script", writeFile(t, "1s kill region lhr\n")}, `line 1: kill: unknown region "lhr"`},
		{[]string{"--script", writeFile(t, "1s poison region lhr\n")}, `line 1: poison: unknown region "lhr"`},
		{[]string{"--script", "/nowhere/script"}, "--script: open /nowhere/script"},
		{[]string{"--latency", "/nowhere/map"}, "--latency /nowhere/map: open"},
		{[]string{"--latency", writeFile(t, "iad lhr 5ms\n")}, `line 1: unknown region "lhr"`},
		{[]string{"--flat", "--workers", "90"}, "workers: 270 is out of range"},
		{[]string{"--regions", "iad,iad"}, "iad is named twice"},
		{[]string{"--workers", "0"}, "workers: 0"},
		{[]string{"--regions", many(65)}, "regions: 65 is out of range (0 to 64)"},
		{[]string{"--edge", "30"}, "for a number of edges, write --edges 30"},
		{[]string{"--edges", "haproxy"}, "to run that proxy, write firebreak dev --edge haproxy"},
		{[]string{"--edges", "0"}, `--edges "0": want a number from 1 to 256`},
		{[]string{"compare", "--fault", "poison-edge burn"}, `"burn": want hang or crash`},
		{[]string{"compare", "--fault", "bad-deploy", "--regions", "iad"}, "at least two"},
		{[]string{"compare"}, "--fault is required"},
		{[]string{"compare", "--fault", "explode", "--duration", "1s", "-o", "xml", "--traffic", "x"}, `unknown fault "explode"`},
		{[]string{"compare", "--fault", "delay"}, "want a delay"},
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

func TestADirectoryOfAnybodyElseIsRefused(t *testing.T) {
	data := t.TempDir()
	if err := os.WriteFile(filepath.Join(data, "mine"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, code, errText := command(t, "--data", data)
	if code != 2 || !strings.Contains(errText, `"mine"`) {
		t.Errorf("exit %d: %s", code, errText)
	}
	if _, err := os.Stat(filepath.Join(data, devfile.Name)); !errors.Is(err, fs.ErrNotExist) {
		t.Error("something was written")
	}
}
