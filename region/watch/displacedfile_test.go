package watch_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/table"
	"github.com/firebreak-dev/firebreak/region/watch"
)

// savedDisplacement is the file of a node that has seen takeSocket.
const savedDisplacement = `[{"Machine":{"Worker":"w2","ID":"old"},"By":{"Worker":"w1","ID":"new"}}]`

var oldMachine = machineindex.Key{Worker: "w2", ID: "old"}

func onPort80(worker fleet.Worker, id, app string) table.Machine {
	m := mach(id, app)
	m.Worker = worker
	m.Services = []table.Service{{Port: 80}}
	return m
}

// diskWithOldMachine returns a disk that has the row of oldMachine, of the app api.
func diskWithOldMachine(t *testing.T) *memstore.Disk {
	n := start(t, &memstore.Disk{})
	defer n.stop()
	n.remote(record.Incarnation{Node: "w2", Boot: 1, Bits: 2}, 1, machineRecord(t, onPort80("w2", "old", "api")))
	return n.disk
}

// takeSocket lets the worker of oldMachine die, and gives its socket to another app.
func (n *node) takeSocket() {
	n.hub.SetSilentWorkers(map[fleet.Worker]machineindex.Doubt{"w2": machineindex.Lasting})
	n.put(onPort80("w1", "new", "billing"))
}

// startWithFile starts a node that keeps its displacements in a file. stop returns its log.
func startWithFile(t *testing.T, disk *memstore.Disk, file string) (n *node, stop func() string) {
	var log strings.Builder
	n = startConfigured(t, disk, func(c *watch.Config) {
		c.Worker = "w1"
		c.DisplacedFile = file
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
	})
	ctx, cancel := context.WithCancel(t.Context())
	var saving sync.WaitGroup
	saving.Go(func() {
		if err := n.hub.SaveDisplaced(ctx); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(saving.Wait)
	return n, func() string {
		cancel()
		saving.Wait()
		n.stop()
		return log.String()
	}
}

func fileWith(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "displaced.json")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func wantSaved(t *testing.T, file string) {
	t.Helper()
	if got, err := os.ReadFile(file); string(got) != savedDisplacement {
		t.Errorf("the file has %q: %v", got, err)
	}
}

var damagedFiles = []string{
	"", "\x00\x00", savedDisplacement[:40], "{}", "[null]",
	`[{"Machine":{"Worker":"w2","ID":"old"}}]`,
	`[{"Machine":{"Worker":"w1","ID":"new"},"By":{"Worker":"w2","ID":"old"}}]`,
}

func TestADamagedFileOfDisplacementsIsReportedAndReplaced(t *testing.T) {
	for _, text := range damagedFiles {
		file := fileWith(t, text)
		n, stop := startWithFile(t, diskWithOldMachine(t), file)
		n.takeSocket()
		if log := stop(); !strings.Contains(log, "cannot read") || !strings.Contains(log, file) {
			t.Errorf("%q: the log is %q", text, log)
		}
		wantSaved(t, file)
	}
}

func TestDisplacementsAreSavedOnceTheirFileIsWritable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "missing")
		file := filepath.Join(dir, "displaced.json")
		n, stop := startWithFile(t, diskWithOldMachine(t), file)
		n.takeSocket()
		time.Sleep(time.Minute)
		if by := n.hub.DisplacedBy(oldMachine); by != "new" {
			t.Errorf("without a file, the machine is displaced by %q", by)
		}
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		wantSaved(t, file)
		if log := stop(); strings.Count(log, "cannot save") != 1 {
			t.Errorf("want one warning, got:\n%s", log)
		}
	})
}

// No file hides a machine of this worker, or keeps a dead worker's machine at another app's socket.
func FuzzDisplacedFile(f *testing.F) {
	for _, text := range slices.Concat(damagedFiles, []string{savedDisplacement, "null"}) {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		n, _ := startWithFile(t, diskWithOldMachine(t), fileWith(t, text))
		if by := n.hub.DisplacedBy(machineindex.Key{Worker: "w1", ID: "new"}); by != "" {
			t.Errorf("this worker's machine is displaced by %q", by)
		}
		n.takeSocket()
		if n.hub.DisplacedBy(oldMachine) == "" {
			t.Error("the dead worker's machine is shown")
		}
		n.hub.SetSilentWorkers(nil)
		if by := n.hub.DisplacedBy(oldMachine); by != "" {
			t.Errorf("a confirmed machine is displaced by %q", by)
		}
	})
}
