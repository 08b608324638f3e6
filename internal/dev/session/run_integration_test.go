//go:build integration

package session

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/load/trace"
	"github.com/firebreak-dev/firebreak/internal/dev/session/ctlsocket"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/internal/lab/plainsqlite"
)

// liveRows counts the machines that have not ended in the database of a node.
func liveRows(t *testing.T, path string) int {
	t.Helper()
	n, err := plainsqlite.Count(path, "SELECT count(*) FROM fleet_machines WHERE state <> 'ended'")
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestTheCheckSeesAWithdrawalThatTheTruthLacksAndOneThatTheNodesLack(t *testing.T) {
	t.Parallel()
	s := small(t, filepath.Join(t.TempDir(), "dev"))
	s.Replay = replayOf(t, "stays,web,,\nends,web,,2\n")
	s.checkWithin = 10 * time.Second // for what is well to be seen to be so, on a busy machine
	s.beforeCheck = func(m *devfleet.Truth) {
		places := s.fleet.Plan().Places()
		m.Put(devfleet.Machine{Place: places[trace.Place("ends", 2)], ID: "ends", App: "web"})
		m.End(places[trace.Place("stays", 2)], "stays")
	}
	err := s.run(t.Context())
	if err == nil {
		t.Fatal("the check saw nothing")
	}
	for _, want := range []string{"region iad machines: ", "router router-1 query: ", "catalog: ", "missing iad/", "/ends (web)", "unexpected iad/", "/stays (web)"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%v does not say %q", err, want)
		}
	}
	r := readReport(t, s.Report)
	failed := map[string]bool{}
	for _, c := range r.Checks {
		failed[c.Name] = !c.OK
	}
	if r.OK || !failed["catalog"] || failed["region iad equal"] || failed["daemons"] {
		t.Errorf("report: ok %v, failed %v", r.OK, failed)
	}
}

func TestResumeGoesOnWithWhatWasThereAndANewRunDoesNot(t *testing.T) {
	t.Parallel()
	data := filepath.Join(t.TempDir(), "dev")
	first := small(t, data)
	first.Report, first.Rate = "", 100
	db := filepath.Join(data, "iad", "iad-1", "node.db")
	during(t, first, func() bool { return first.ready() && liveRows(t, db) > 20 }, func() {})
	was := liveRows(t, db)

	second := small(t, data)
	second.Resume, second.ExitAfter = true, 100*time.Millisecond
	if err := second.run(t.Context()); err != nil {
		t.Fatal(err)
	}
	n := 0
	for _, app := range readReport(t, second.Report).Apps {
		n += app.Machines
	}
	if now := liveRows(t, db); n < 15 || n != now || n > was+10 {
		t.Errorf("%d machines before, %d in the report after --resume, %d rows", was, n, now)
	}

	third := small(t, data)
	third.Report = ""
	if err := os.Remove(filepath.Join(data, devfile.Name)); err != nil { // it tells when the third is ready
		t.Fatal(err)
	}
	during(t, third, third.ready, func() {})
	if now := liveRows(t, db); now != 0 {
		t.Errorf("a new run began with %d machines", now)
	}
}

// replayOf replays the first three seconds of a trace with these rows.
func replayOf(t *testing.T, rows string) *Replay {
	t.Helper()
	return &Replay{
		File: writeFile(t, "id,app,create,delete\n"+rows), Speed: 10, Until: 3e9,
		Columns: trace.Columns{ID: "id", App: "app", Create: "create", Delete: "delete"},
	}
}

func readReport(t *testing.T, file string) Report {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var r Report
	dec := json.NewDecoder(bytes.NewReader(b))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&r); err != nil {
		t.Fatal(err)
	}
	return r
}

// during runs s, calls do once everything is ready and ok holds, and ends s as
// Ctrl-C does. A session without a report then ends without a check.
func during(t *testing.T, s *session, ok func() bool, do func()) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := begin(ctx, t, s, ok)
	do()
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// begin starts s, and returns once ok. Done gets what comes of the run.
func begin(ctx context.Context, t *testing.T, s *session, ok func() bool) (done <-chan error) {
	t.Helper()
	ended := make(chan error, 1)
	go func() { ended <- s.run(ctx) }()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for !ok() {
		select {
		case <-tick.C:
		case err := <-ended:
			t.Fatalf("it ended by itself: %v", err)
		}
	}
	return ended
}

// launch starts s, and returns once it takes commands.
func launch(ctx context.Context, t *testing.T, s *session) (done <-chan error) {
	t.Helper()
	done = begin(ctx, t, s, s.ready)
	mustCtl(t, s, "status")
	return done
}

func (s *session) ready() bool { return exists(filepath.Join(s.Data, devfile.Name)) }

// mustCtl sends a command as `dev ctl` does, and returns the answer.
func mustCtl(t *testing.T, s *session, words ...string) string {
	t.Helper()
	var out strings.Builder
	if err := ctlsocket.Call(t.Context(), s.Data, words, func(line string) { fmt.Fprintln(&out, line) }); err != nil {
		t.Fatalf("ctl %v: %s%v", words, &out, err)
	}
	return out.String()
}
