package bulkremoval_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/internal/machines/bulkremoval"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/table"
)

// worker is the index and the clock of a node whose worker has lost all its machines.
type worker struct {
	state  string
	claims int
	now    time.Time
}

func (w *worker) Workers() []table.Worker               { return []table.Worker{{Worker: "w1", State: w.state}} }
func (*worker) MachineRows(fleet.MachineID) []claim.Row { return nil }
func (w *worker) AwakeOf(fleet.Worker) int              { return w.claims }

func (w *worker) open(dir string) *bulkremoval.Recorder {
	return bulkremoval.Open(bulkremoval.Config{
		Self: claim.Location{Region: "iad", Worker: "w1"}, Data: dir, Index: w,
		Now: func() time.Time { return w.now }, Logger: slog.New(slog.DiscardHandler),
	})
}

func loss(id fleet.MachineID) ledger.BulkRemoval {
	return ledger.BulkRemoval{Total: 100, Ended: []table.Machine{{ID: id, App: "web", State: claim.Started}}}
}

var noon = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)

func TestABulkRemovalOutlastsARestartUntilItIsOver(t *testing.T) {
	for name, c := range map[string]struct {
		then  func(*worker, *bulkremoval.Recorder)
		ended int
	}{
		"nothing":               {func(*worker, *bulkremoval.Recorder) {}, 1},
		"a list of the daemon":  {func(_ *worker, r *bulkremoval.Recorder) { r.ListAccepted(false) }, 1},
		"another bulk removal":  {func(_ *worker, r *bulkremoval.Recorder) { r.BulkRemoved("a call", loss("m2")) }, 2},
		"a person confirms":     {func(_ *worker, r *bulkremoval.Recorder) { r.ListAccepted(true) }, 0},
		"over an hour":          {func(w *worker, _ *bulkremoval.Recorder) { w.now = noon.Add(61 * time.Minute) }, 0},
		"the machines are back": {func(w *worker, _ *bulkremoval.Recorder) { w.claims = 100 }, 0},
	} {
		w, dir := &worker{now: noon}, t.TempDir()
		r := w.open(dir)
		r.BulkRemoved("a call", loss("m1"))
		c.then(w, r)
		if got := w.open(dir).Ended(); got != c.ended {
			t.Errorf("after %s: %d machines count as ended, want %d", name, got, c.ended)
		}
	}
}

func TestAWorkerThatDrainsMayEndItsMachines(t *testing.T) {
	r := (&worker{state: table.WorkerDraining, now: noon}).open(t.TempDir())
	r.BulkRemoved("a call", loss("m1"))
	if alarms := r.Alarms(); len(alarms) > 0 {
		t.Errorf("got %v", alarms)
	}
}

func TestMachinesOfASourceAreNotOfferedForPublishingByHand(t *testing.T) {
	for metadata, offered := range map[string]bool{"": true, `{"firebreak":{"source":"files"}}`: false} {
		r, ended := (&worker{now: noon}).open(t.TempDir()), loss("m1")
		ended.Ended[0].Metadata = metadata
		if r.BulkRemoved("a call", ended); strings.Contains(r.Alarms()[0].Text, "machine publish") != offered {
			t.Errorf("with metadata %q: %v", metadata, r.Alarms())
		}
	}
}

// Other releases read the first file, and `firebreak machine publish` the second.
func TestTheFilesKeepTheirBytes(t *testing.T) {
	dir := t.TempDir()
	(&worker{now: noon}).open(dir).BulkRemoved("a call", loss("m1"))
	for name, want := range map[string]string{
		"ended.json":   `{"at":"2030-01-01T12:00:00Z","ended":1,"of":100,"by":"a call","again":true}`,
		"ended.ndjson": `{"id":"m1","app":"web","state":"started"}` + "\n",
	} {
		if got, err := os.ReadFile(filepath.Join(dir, name)); string(got) != want {
			t.Errorf("%s: got %s, %v", name, got, err)
		}
	}
}
