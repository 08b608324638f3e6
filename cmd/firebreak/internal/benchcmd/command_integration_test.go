//go:build integration

package benchcmd_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
)

type report struct {
	Sent, Failed, Unsent uint64
	PerSecond            *float64 `json:"per_second"`
	P50                  *float64 `json:"p50_ms"`
	Errors               []struct {
		Count uint64
		Error string
	}
}

func parse(t *testing.T, out string) (r report) {
	t.Helper()
	if err := json.Unmarshal([]byte(out), &r); err != nil {
		t.Fatalf("%v in %q", err, out)
	}
	return r
}

// bench runs the command on a dev fleet.
func bench(t *testing.T, dir string, args ...string) (out string, err error) {
	t.Helper()
	out, _, err = runs(t, append(args, "--dev", dir, "-o", "json"))
	return out, err
}

// A real fleet, then the same with one of its two regions killed: every
// load that needs the dead region says so by name and gives no rate.
func TestAFleetWithADeadRegionGivesErrorsAndNoRate(t *testing.T) {
	f, err := real.Open(real.Config{Spec: devfleet.Spec{Regions: []fleet.Region{"ams", "iad"}, Workers: 2, Globals: 1, Routers: 1}})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := f.StartAll(t.Context()); err != nil {
		t.Fatal(err)
	}
	loads := [][]string{
		{"query", "--rate", "5", "--duration", "1s"},
		{"publish", "--rate", "20", "--duration", "1s"},
		{"watch", "--rate", "10", "--duration", "1s"},
	}
	for _, args := range loads {
		if out, err := bench(t, f.Dir(), append(args, "--timeout", "20s")...); err != nil || parse(t, out).PerSecond == nil {
			t.Errorf("all well, %v: %v: %s", args, err, out)
		}
	}
	dev, err := devfile.Read(f.Dir())
	if err != nil {
		t.Fatal(err)
	}
	byAddress := []string{"--rate", "10", "--duration", "1200ms", "--router", f.Plan().Addresses(devfleet.Router)[0], "--node", f.Plan().In("iad")[0].GRPC,
		"--cert", dev.Operator.Cert, "--key", dev.Operator.Key, "--ca", dev.Operator.CA}
	out, progress, err := runs(t, append([]string{"watch", "--timeout", "20s"}, byAddress...))
	if err != nil || !strings.Contains(out, "p99") || !strings.Contains(progress, "done, 0 failed") {
		t.Errorf("by address, as a table: %v: %s%s", err, progress, out)
	}
	for _, n := range f.Plan().Of(devfleet.Region) {
		if n.Region == "iad" {
			if err := f.Kill(t.Context(), n); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, args := range loads {
		out, err := bench(t, f.Dir(), append(args, "--timeout", "2s")...)
		if exit.Code(err) != exit.Failed {
			t.Errorf("iad is dead, %v: want exit code 1: %v: %s", args, err, out)
			continue
		}
		said := out + err.Error()
		if r := parse(t, out); r.PerSecond != nil || r.P50 != nil || r.Failed == 0 || len(r.Errors) == 0 || !strings.Contains(said, "iad") {
			t.Errorf("iad is dead, %v: %v: %s", args, err, out)
		}
	}
	out, _, _ = runs(t, append([]string{"publish", "--timeout", "1s"}, byAddress...))
	if strings.Contains(out, "/s") || !strings.Contains(out, f.Plan().In("iad")[0].GRPC) {
		t.Errorf("iad is dead, the table:\n%s", out)
	}
}
