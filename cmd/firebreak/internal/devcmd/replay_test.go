//go:build integration

package devcmd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/dev/load/trace"
	"github.com/firebreak-dev/firebreak/internal/dev/session"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/propagation"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/internal/lab/plainsqlite"
)

const day = trace.Time(24 * 3600 * 1e9)

// writeTrace writes a trace whose columns do not have the default names.
func writeTrace(t *testing.T, machines []trace.Machine) string {
	t.Helper()
	rows := "instance,service,created,deleted\n"
	seconds := func(at trace.Time) string {
		if at == trace.Before || at == trace.Never {
			return ""
		}
		return fmt.Sprint(at.Seconds())
	}
	for _, m := range machines {
		rows += fmt.Sprintf("%s,%s,%s,%s\n", m.ID, m.App, seconds(m.Create), seconds(m.Delete))
	}
	return writeFile(t, rows)
}

func readReport(t *testing.T, file string) session.Report {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var r session.Report
	dec := json.NewDecoder(bytes.NewReader(b))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&r); err != nil {
		t.Fatal(err)
	}
	return r
}

// liveRows counts the machines that have not ended in the database of a node.
func liveRows(t *testing.T, path string) int {
	t.Helper()
	n, err := plainsqlite.Count(path, "SELECT count(*) FROM fleet_machines WHERE state <> 'ended'")
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestAReplayedTraceEndsAtItsTruthInEveryTier(t *testing.T) {
	t.Parallel()
	const until = 5 * day
	var machines []trace.Machine
	want := map[fleet.App]int{} // machines at until
	rnd := rand.New(rand.NewPCG(11, 11))
	for i := range 600 {
		m := trace.Machine{ID: fleet.MachineID(fmt.Sprint("m", i)), App: fleet.App(fmt.Sprint("app", rnd.IntN(1+rnd.IntN(90)))), Create: trace.Before, Delete: trace.Never}
		if rnd.IntN(3) > 0 {
			m.Create = trace.Time(rnd.IntN(6*24)) * day / 24
		}
		if rnd.IntN(3) > 0 {
			m.Delete = max(m.Create, 0) + trace.Time(rnd.IntN(100))*day/24
		}
		if m.Create <= until && until < m.Delete {
			want[m.App]++
		}
		machines = append(machines, m)
	}
	data, file := filepath.Join(t.TempDir(), "dev"), filepath.Join(t.TempDir(), "report.json")
	out, code, errText := command(t, "--data", data, "--regions", "iad,ams", "--workers", "3", "--globals", "2", "--traffic", "off",
		"--trace", writeTrace(t, machines), "--trace-columns", "id=instance,app=service,create=created,delete=deleted",
		"--trace-speed", "150000", "--trace-until", strconv.FormatFloat(until.Seconds(), 'f', -1, 64), "--report", file)
	if code != 0 {
		t.Fatalf("exit %d: %s\n%s", code, errText, out)
	}
	r := readReport(t, file)
	got := map[fleet.App]int{}
	for app, x := range r.Apps {
		got[app] = x.Machines
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("apps (-definition +report):\n%s", diff)
	}
	if r.TraceTime == nil || *r.TraceTime != until.Seconds() || !r.OK || r.CPU <= 0 || r.RSS <= 0 || r.Seed != 1 {
		t.Errorf("report %+v", r)
	}
	for _, tier := range propagation.Tiers {
		if s := r.Propagation[tier]; s.Count == 0 || s.P50 == nil || *s.P50 < 0 || *s.Max > 20_000 {
			t.Errorf("propagation to %s: %+v", tier, s)
		}
	}
	sum, rows := 0, 0
	for region, x := range r.Regions {
		if x.Nodes != 3 || x.Root == "" {
			t.Errorf("region %s: %+v", region, x)
		}
		sum += x.Machines
		rows += liveRows(t, filepath.Join(data, string(region), string(region)+"-2", "node.db"))
	}
	total := 0
	for _, n := range want {
		total += n
	}
	if sum != total || rows != total {
		t.Errorf("%d machines by definition, %d in the report, %d rows", total, sum, rows)
	}
	dev, err := devfile.Read(data)
	if err != nil {
		t.Fatal(err)
	}
	checkDevfile(t, dev)
}

func checkDevfile(t *testing.T, dev devfile.Dev) {
	t.Helper()
	if len(dev.Of("region")) != 6 || len(dev.Of("global")) != 2 || len(dev.Of("router")) != 1 {
		t.Errorf("dev.json has %d nodes", len(dev.Nodes))
	}
	for _, n := range dev.Nodes {
		for _, path := range []string{n.DB, n.Cert, n.Key, n.CA} {
			if !exists(path) {
				t.Errorf("%s/%s: %s is not there", n.Role, n.Name, path)
			}
		}
		if n.PID != os.Getpid() || n.GRPC == "" || n.Admin == "" || (n.Gossip == "") != (n.Role == "router") || (n.Region == "") != (n.Role != "region") {
			t.Errorf("%+v", n)
		}
		if conn, err := net.Dial("tcp", n.GRPC); err == nil {
			conn.Close()
			t.Errorf("%s/%s still listens on %s", n.Role, n.Name, n.GRPC)
		}
	}
}
