package unwritable

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/table"
)

var errFull = errors.New("the disk is full")

// region is the mesh of the nodes a, b and c. It also has a peer that answers each note with an error.
type region struct {
	t       *testing.T
	a, b, c *node

	mu    sync.Mutex // also guards the nodes
	notes int        // that were sent
}

// node is a monitor with its disk, rows and index.
type node struct {
	*region
	name fleet.Worker
	dir  string
	stop func()

	monitor *Monitor // nil while it is down
	full    bool
	noticed bool // a write or a test has failed since the disk is full
	fsync   time.Duration
	behind  bool
	rows    machineindex.Drains
	shown   map[fleet.Worker]machineindex.Drains
	seen    []string // each result of Workers
}

func inRegion(t *testing.T, test func(*testing.T, *region)) {
	synctest.Test(t, func(t *testing.T) {
		r := &region{t: t}
		r.a = &node{region: r, name: "a", dir: t.TempDir()}
		r.b = &node{region: r, name: "b", dir: t.TempDir()}
		r.c = &node{region: r, name: "c", dir: t.TempDir()}
		for _, n := range r.nodes() {
			n.start()
		}
		pass(time.Minute)
		test(t, r)
	})
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (r *region) nodes() []*node { return []*node{r.a, r.b, r.c} }

func (r *region) with(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

func (r *region) running(name record.Node) (m *Monitor) {
	r.with(func() {
		for _, n := range r.nodes() {
			if string(n.name) == string(name) {
				m = n.monitor
			}
		}
	})
	return m
}

func (n *node) start() {
	n.with(func() { n.shown = map[fleet.Worker]machineindex.Drains{} })
	var m *Monitor
	m = Open(Config{
		Self: n.name, Data: n.dir, Mesh: n, Ledger: n, Index: n, Disk: n.disk, Refused: n.refused,
		TestDisk:  func() { _ = n.write(machineindex.Drains{}) },
		Connected: func(peer record.Node) bool { return peer == "deaf" || n.running(peer) != nil },
		Behind: func() (behind bool) {
			n.with(func() { behind = n.behind })
			return behind
		},
		OnChange: func() {
			text := ""
			for _, w := range m.Workers() {
				text += string(w)
			}
			n.with(func() { n.seen = append(n.seen, text) })
		},
		Logger: slog.New(slog.DiscardHandler),
	})
	n.with(func() { n.monitor = m })
	ctx, cancel := context.WithCancel(context.Background())
	var run sync.WaitGroup
	run.Go(func() { _ = m.Run(ctx) })
	n.stop = func() {
		cancel()
		run.Wait()
		n.with(func() { n.monitor = nil })
	}
	n.t.Cleanup(n.stop)
	for _, p := range n.Peers() {
		if other := n.running(p.Node); other != nil {
			other.PeerChanged(mesh.Peer{}, true)
		}
	}
}

func (n *node) Peers() []mesh.Peer {
	all := []mesh.Peer{{Node: "a"}, {Node: "b"}, {Node: "c"}, {Node: "deaf"}}
	return slices.DeleteFunc(all, func(p mesh.Peer) bool { return string(p.Node) == string(n.name) })
}

func (n *node) Ask(ctx context.Context, to record.Node, question []byte) ([]byte, error) {
	n.with(func() { n.notes++ })
	if m := n.running(to); m != nil {
		return m.Answer(ctx, record.Node(n.name), question[1:])
	}
	return nil, errors.New("unknown request type")
}

func (n *node) SetDrains(w fleet.Worker, d machineindex.Drains) { n.with(func() { n.shown[w] = d }) }

func (n *node) refused() (err error) {
	n.with(func() {
		if n.full && n.noticed {
			err = errFull
		}
	})
	return err
}

func (n *node) disk() *clusterv1.Disk {
	d := &clusterv1.Disk{}
	n.with(func() { d.FsyncMs = n.fsync.Milliseconds() })
	if err := n.refused(); err != nil {
		d.WriteError = err.Error()
	}
	return d
}

func (n *node) write(d machineindex.Drains) error {
	n.with(func() {
		n.noticed = n.full
		if !n.full {
			n.rows = n.rows.With(d)
		}
	})
	return n.refused()
}

func (n *node) WriteDrains(_ context.Context, d machineindex.Drains) error { return n.write(d) }

func (n *node) SetDrained(_ context.Context, ids []fleet.MachineID, drained bool) (ledger.Written, []fleet.MachineID, error) {
	return ledger.Written{}, ids, n.write(machineindex.Drains{Machines: map[fleet.MachineID]bool{ids[0]: drained}})
}

func (n *node) SetWorker(_ context.Context, change func(*table.Worker)) (ledger.Written, error) {
	var row table.Worker
	change(&row)
	return ledger.Written{}, n.write(machineindex.Drains{Worker: row.State})
}

func (n *node) FindDrainable(_ context.Context, ids []fleet.MachineID) (map[fleet.MachineID]bool, error) {
	return map[fleet.MachineID]bool{ids[0]: false}, nil
}

// setFull fills or frees the disk, and has the node try a write.
func (n *node) setFull(full bool) {
	n.with(func() { n.full = full })
	_ = n.write(machineindex.Drains{})
}

func (n *node) drain(id fleet.MachineID, drained bool) Result {
	n.t.Helper()
	result, _, err := n.monitor.DrainMachines(n.t.Context(), []fleet.MachineID{id}, drained)
	if err != nil {
		n.t.Fatal(err)
	}
	synctest.Wait()
	return result
}

// wantSeen checks each change of the workers that cannot write, at each node.
func (r *region) wantSeen(want ...string) {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range r.nodes() {
		if !slices.Equal(n.seen, want) {
			r.t.Errorf("%s has seen %q, want %q", n.name, n.seen, want)
		}
	}
}

// wantShown checks the drains of a at some nodes.
func (r *region) wantShown(want string, at ...*node) {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range at {
		if got := string(encode(n.shown["a"])); got != want {
			r.t.Errorf("%s shows %s, want %s", n.name, got, want)
		}
	}
}

func (n *node) wantRows(want string) {
	n.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if got := string(encode(n.rows)); got != want {
		n.t.Errorf("the rows have %s, want %s", got, want)
	}
}

func TestAHealthyRegionSendsNothing(t *testing.T) {
	inRegion(t, func(t *testing.T, r *region) {
		r.a.drain("m1", true)
		r.a.with(func() { r.a.fsync = hungAfter - time.Second })
		pass(time.Minute)
		r.wantSeen()
		r.a.wantRows(`{"machines":{"m1":true}}`)
		if r.notes != 0 {
			t.Errorf("%d notes were sent", r.notes)
		}
	})
}

func TestADiskThatFailsNowAndThenChangesTheRankOnce(t *testing.T) {
	inRegion(t, func(t *testing.T, r *region) {
		for range 5 {
			r.a.setFull(true)
			pass(3 * time.Second)
			r.wantSeen("a")
			r.a.setFull(false)
			pass(12 * time.Second)
		}
		pass(4 * time.Second)
		r.wantSeen("a", "")
	})
}

func TestAHungDiskCounts(t *testing.T) {
	inRegion(t, func(t *testing.T, r *region) {
		r.with(func() { r.a.fsync = hungAfter })
		pass(3 * time.Second)
		r.wantSeen("a")
	})
}

func TestDisksThatFillTogetherCountTogether(t *testing.T) {
	inRegion(t, func(t *testing.T, r *region) {
		r.with(func() {
			r.b.full = true
			r.c.full = true
		})
		r.a.setFull(true)
		pass(time.Minute)
		r.wantSeen("abc")
	})
}

func TestANodeLagsFromARefusedWriteUntilItHasCaughtUp(t *testing.T) {
	inRegion(t, func(t *testing.T, r *region) {
		for i, step := range []struct{ full, behind, lags bool }{
			{behind: true}, {full: true}, {full: true, behind: true, lags: true}, {behind: true, lags: true}, {},
		} {
			r.a.setFull(step.full)
			r.with(func() { r.a.behind = step.behind })
			pass(time.Second)
			if got := r.a.monitor.Lags(); got != step.lags {
				t.Errorf("step %d: lags is %v", i, got)
			}
		}
	})
}

func TestAHeldDrainAppliesEverywhereAndOutlastsRestarts(t *testing.T) {
	inRegion(t, func(t *testing.T, r *region) {
		r.with(func() { r.a.full = true }) // the drain is the first write that fails
		if got := r.a.drain("m1", true); got.Unsaved || got.Changed != 1 {
			t.Errorf("the drain: %+v", got)
		}
		r.a.drain("m2", true)
		r.a.drain("m2", false)
		if _, err := r.a.monitor.SetWorkerState(t.Context(), table.WorkerDraining); err != nil {
			t.Fatal(err)
		}
		const want = `{"worker":"draining","machines":{"m1":true,"m2":false}}`
		r.b.stop()
		r.b.start()
		synctest.Wait()
		r.wantShown(want, r.nodes()...)

		r.a.stop()
		pass(time.Hour)
		r.wantShown(want, r.b, r.c)
		r.a.setFull(false)
		r.a.start()
		pass(2 * gatherFor)
		r.wantShown(want, r.nodes()...)
		if got := r.b.monitor.Workers(); len(got) > 0 {
			t.Errorf("%q cannot write after the restart", got)
		}
		pass(time.Minute)
		r.a.wantRows(want)
		r.wantShown("{}", r.nodes()...)

		r.a.drain("m1", false)
		r.a.stop()
		r.a.start()
		pass(time.Minute)
		r.a.wantRows(strings.Replace(want, "true", "false", 1))
	})
}

func TestTheCallerLearnsThatADrainIsOnlyInMemory(t *testing.T) {
	inRegion(t, func(t *testing.T, r *region) {
		path := filepath.Join(r.a.dir, fileName)
		if err := errors.Join(os.Remove(path), os.Mkdir(path, 0o700)); err != nil {
			t.Fatal(err)
		}
		r.a.setFull(true)
		if !r.a.drain("m1", true).Unsaved {
			t.Error("the drain counts as saved")
		}
		const want = `{"machines":{"m1":true}}`
		r.wantShown(want, r.nodes()...)
		r.a.setFull(false)
		pass(2 * retryEvery)
		r.a.wantRows(want)
	})
}

func TestPeersForgetTheNoteOfANodeThatHasRestartedWithRoom(t *testing.T) {
	inRegion(t, func(t *testing.T, r *region) {
		r.a.setFull(true)
		pass(time.Minute)
		r.a.stop()
		r.a.setFull(false)
		r.a.start()
		pass(forgetAfter + 2*time.Second)
		if got := r.b.monitor.Workers(); len(got) > 0 {
			t.Errorf("%q cannot write", got)
		}
	})
}

func TestADrainThatDoesNotFitIsRefused(t *testing.T) {
	inRegion(t, func(t *testing.T, r *region) {
		r.a.setFull(true)
		_, _, err := r.a.monitor.DrainMachines(t.Context(), []fleet.MachineID{fleet.MachineID(strings.Repeat("m", fileBytes))}, true)
		if !errors.As(err, new(*ledger.LimitError)) {
			t.Errorf("got %v", err)
		}
		r.wantShown("{}", r.a)
	})
}
