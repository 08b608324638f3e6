package standin_test

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/internal/machines/standin"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// node is the rest of a node, in memory. Its daemon is silent at first.
type node struct {
	wrote chan struct{}

	mu     sync.Mutex
	rows   map[fleet.MachineID]machine.Input
	silent bool
	reads  int
}

func (n *node) with(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

func (n *node) Verified(context.Context) (ids []fleet.MachineID, _ error) {
	n.with(func() { ids, n.reads = slices.Collect(maps.Keys(n.rows)), n.reads+1 })
	return ids, nil
}

func (n *node) Amend(_ context.Context, change func(*machine.Input) bool) (out ledger.Written, _ error) {
	for id, in := range n.snapshot() {
		if change(&in) {
			out.Changed++
			n.with(func() { n.rows[id] = in })
		}
	}
	return out, nil
}

func (n *node) snapshot() (rows map[fleet.MachineID]machine.Input) {
	n.with(func() { rows = maps.Clone(n.rows) })
	return rows
}

func (n *node) machines(_ context.Context, keys []machineindex.Key) (out []*regionv1.Machine, _ error) {
	for _, k := range keys {
		in := n.snapshot()[k.ID]
		out = append(out, machine.ToProto(in.Machine, claim.Verdict{}, machine.Facts{Health: table.HealthRow{Status: in.Health}}))
	}
	return out, nil
}

func start(t *testing.T, rows ...machine.Input) *node {
	n := &node{wrote: make(chan struct{}, 100), rows: map[fleet.MachineID]machine.Input{}, silent: true}
	for _, in := range rows {
		n.rows[in.Machine.ID] = in
	}
	s := standin.New(standin.Config{
		Self: "w1", Ledger: n, Machines: n.machines, Logger: slog.New(slog.DiscardHandler),
		IsSilent: func() (silent bool) {
			n.with(func() { silent = n.silent })
			return silent
		},
		OnWrite: func() { n.wrote <- struct{}{} },
	})
	var running sync.WaitGroup
	running.Go(func() { _ = s.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return n
}

func started(id fleet.MachineID, traits trait.Traits, services ...table.Service) machine.Input {
	metadata, _ := trait.Set("", traits)
	return machine.Input{Health: claim.Passing, Machine: table.Machine{
		ID: id, App: "web", State: claim.Started, Addresses: []string{"127.0.0.1"}, Services: services, Metadata: metadata,
	}}
}

func TestMachinesOfASilentDaemonAreMarkedOnceAfterAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, started("a", trait.Traits{Source: "docker"}))
		time.Sleep(50 * time.Second)
		n.with(func() { n.silent = false })
		time.Sleep(2 * time.Second)
		n.with(func() { n.silent = true })
		if time.Sleep(55 * time.Second); len(n.wrote) > 0 {
			t.Errorf("two short absences have changed the row: %v", n.snapshot())
		}
		time.Sleep(time.Hour)
		if row := n.snapshot()["a"].Machine; !trait.Of(row.Metadata).Unconfirmed || row.State != claim.Started || len(n.wrote) != 1 {
			t.Errorf("after %d writes: %v", len(n.wrote), row)
		}
	})
}

// The drain of a Kubernetes node evicts an app's only pod and the shown replica at the same time.
func TestATerminatingMachineOutlastsARestartOfItsDaemonButNotAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := started("a", trait.Traits{Source: "kubernetes", Shared: true, Terminating: true})
		in.Machine.State = claim.Stopping
		n := start(t, in)
		time.Sleep(55 * time.Second)
		if len(n.wrote) > 0 {
			t.Errorf("a brief silence has changed the row: %v", n.snapshot())
		}
		time.Sleep(10 * time.Second)
		if got := n.snapshot()["a"].Machine.State; got != claim.Ended {
			t.Errorf("after a minute it is %v", got)
		}
	})
}

func TestAWorkerWithoutADaemonReadsItsRowsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t)
		time.Sleep(time.Hour)
		n.with(func() {
			if n.reads != 1 {
				t.Errorf("%d reads", n.reads)
			}
		})
	})
}

func TestMachineOfASilentDaemonKeepsItsCheckAndEndsWithItsPort(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	port := table.Service{Port: uint32(server.Listener.Addr().(*net.TCPAddr).Port)}
	n := start(t, started("a", trait.Traits{Check: "http:/healthz interval=100ms timeout=1m"}, port))
	<-n.wrote
	if in := n.snapshot()["a"]; in.Health != claim.Failing || trait.Of(in.Machine.Metadata).Result != "HTTP 404" {
		t.Errorf("its port is open, its check fails, and it is %v", in)
	}
	server.Close()
	for n.snapshot()["a"].Machine.State != claim.Ended {
		<-n.wrote
	}
}

func TestMachineOfASilentDaemonIsNoLastResortOnceAnotherProgramHasItsPort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}
		first, err := net.ListenTCP("tcp", at)
		if err != nil {
			t.Fatal(err)
		}
		at = first.Addr().(*net.TCPAddr)
		in := started("a", trait.Traits{Source: "consul"}, table.Service{Port: uint32(at.Port)})
		in.Health = claim.Failing
		n := start(t, in)
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if len(n.wrote) > 0 {
			t.Errorf("its port has stayed open: %v", n.snapshot())
		}
		first.Close()
		second, err := net.ListenTCP("tcp", at)
		if err != nil {
			t.Fatal(err)
		}
		defer second.Close()
		time.Sleep(3 * time.Second)
		if row := n.snapshot()["a"].Machine; trait.Of(row.Metadata).IsLastResort() {
			t.Errorf("another program has its port: %v", row)
		}
	})
}

func TestPassingCheckOfASilentDaemonsMachineEndsAClosedPort(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	traits := trait.Traits{Check: "http:/healthz interval=100ms timeout=1m"}
	traits.SetPortClosed(true)
	in := started("a", traits, table.Service{Port: uint32(server.Listener.Addr().(*net.TCPAddr).Port)})
	in.Health = claim.Failing
	n := start(t, in)
	<-n.wrote
	in = n.snapshot()["a"]
	if got := trait.Of(in.Machine.Metadata); in.Health != claim.Passing || !got.IsLastResort() || got.Unready {
		t.Errorf("it passes, and is %v", in)
	}
}
