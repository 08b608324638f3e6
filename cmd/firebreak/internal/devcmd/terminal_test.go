//go:build integration

package devcmd

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Other terminals use a dev while it runs: all of these share one fleet. Ctrl-C with a
// report still checks.
func TestARunningDevServesOtherTerminals(t *testing.T) {
	t.Parallel()
	data, report := filepath.Join(t.TempDir(), "dev"), filepath.Join(t.TempDir(), "report.json")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	dev := Command("test")
	dev.SetOut(t.Output())
	dev.SetErr(t.Output())
	dev.SetArgs([]string{
		"--data", data, "--report", report, "--regions", "iad,ams", "--workers", "2", "--globals", "1", "--requests", "20/s",
	})
	done := make(chan error, 1)
	go func() { done <- dev.ExecuteContext(ctx) }()
	awaitStatus(t, data, done, func(string) bool { return true })
	t.Run("a second dev on its directory is refused", func(t *testing.T) {
		_, code, errText := command(t, "--data", data)
		if code != 2 || !strings.Contains(errText, "in use by another dev") {
			t.Errorf("exit %d: %s", code, errText)
		}
	})
	t.Run("a person publishes a machine on the guest worker", func(t *testing.T) { publishOnGuest(t, data) })
	t.Run("faults", func(t *testing.T) { injectFromOutside(t, data) })
	awaitStatus(t, data, done, func(status string) bool { return !strings.Contains(status, "edges: 0 requests") })
	stop()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	r := readReport(t, report)
	if n := r.Apps["hello"].Machines; n != 1 || !r.OK || len(r.Checks) == 0 {
		t.Errorf("%d machines of a person at the end, checks %+v", n, r.Checks)
	}
	if _, code, errText := command(t, "ctl", "--data", data, "heal"); code != 1 || !strings.Contains(errText, "no dev fleet is running there") {
		t.Errorf("after the end: exit %d, %s", code, errText)
	}
}

// awaitStatus waits until a dev answers `dev ctl status`, and ok accepts the answer.
func awaitStatus(t *testing.T, data string, done <-chan error, ok func(status string) bool) {
	t.Helper()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		if status, code, _ := command(t, "ctl", "--data", data, "status"); code == 0 && ok(status) {
			return
		}
		select {
		case <-tick.C:
		case err := <-done:
			t.Fatalf("it ended by itself: %v", err)
		}
	}
}

func injectFromOutside(t *testing.T, data string) {
	for _, c := range []struct {
		words []string
		code  int
		want  string
	}{
		{[]string{"stop", "node", "ams/ams-2"}, 0, "stopping node ams/ams-2 (1 node)\nshould stay unaffected: nodes, data and requests in iad"},
		{[]string{"status"}, 0, "! active faults: [stop node ams/ams-2]"},
		{[]string{"heal"}, 0, "1 node restarted"},
		{[]string{"kill", "region", "lhr"}, 1, `unknown region "lhr"`},
		{[]string{"explode"}, 2, `unknown fault "explode"`},
		{[]string{"poison", "globals"}, 2, `want "region R"`},
		{[]string{"migrate"}, 2, "want an app or a machine"},
		{[]string{"heal", "--to", "ams"}, 2, "--to applies only to the migrate command"},
		{nil, 2, "no command"},
	} {
		out, code, errText := command(t, append([]string{"ctl", "--data", data}, c.words...)...)
		if code != c.code || !strings.Contains(out+errText, c.want) {
			t.Errorf("ctl %v: exit %d, %s%s", c.words, code, out, errText)
		}
	}
}

// publishOnGuest sends a list with one machine, which ends nothing of dev's.
func publishOnGuest(t *testing.T, data string) {
	d, err := devfile.Read(data)
	if err != nil {
		t.Fatal(err)
	}
	at := slices.IndexFunc(d.Nodes, func(n devfile.Node) bool { return n.Name == "guest" })
	if at < 0 {
		t.Fatal("dev.json names no guest")
	}
	conn, err := rpc.DialSocket(d.Nodes[at].Socket)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	stream, err := regionv1.NewRegionServiceClient(conn).Reconcile(t.Context(), grpc.WaitForReady(true))
	if err != nil {
		t.Fatal(err)
	}
	m := &regionv1.Machine{Id: "mine", App: "hello", State: regionv1.MachineState_MACHINE_STATE_STARTED, Addresses: []string{"192.0.2.7"}}
	if err := stream.Send(&regionv1.ReconcileRequest{Part: &regionv1.ReconcileRequest_Machine{Machine: m}}); err != nil {
		t.Fatal(err)
	}
	got, err := stream.CloseAndRecv()
	if err != nil || len(got.GetEnded()) > 0 {
		t.Errorf("ended %v: %v", got.GetEnded(), err)
	}
}
