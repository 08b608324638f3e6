//go:build idle

package catalog_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

const silentMachines = 240_000

func TestAHugeSilentRegionGetsAtMost200ConnectionsASecond(t *testing.T) {
	for _, c := range []struct {
		name           string
		probes, answer bool
		perHost        int
	}{
		{"no probes", false, true, 100},
		{"100 machines a host, which answers", true, true, 100},
		{"100 machines a host, which is dead", true, false, 100},
		{"1 machine a host, which is dead", true, false, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := newEdge(t)
			r := e.router("r1") // only a witness
			r.deaf.Store(true)
			cfg := catalog.Config{Routers: []string{r.addr}, TLS: e.tls(), Dir: t.TempDir(), AllApps: true, ProbeMachines: c.probes}
			saveSilentRegion(t, cfg.Dir, c.perHost, portOfAllHosts(t, c.answer))
			var mu sync.Mutex
			var began []time.Time
			_, stop := startObserved(t, cfg, func(string) {
				mu.Lock()
				defer mu.Unlock()
				began = append(began, time.Now())
			})
			onset := processorTime(t, 15*time.Second) // the region counts as silent after 10 s
			steady := processorTime(t, 45*time.Second)
			runtime.GC()
			var memory runtime.MemStats
			runtime.ReadMemStats(&memory)
			stop()
			most := busiestSecond(began)
			t.Logf("at most %d connections a second; %.2f s of processor time until 15 s, then %.1f %% of a core; %d MB of heap",
				most, onset.Seconds(), 100*steady.Seconds()/45, memory.HeapAlloc>>20)
			if most > 200 || c.probes && most < 100 {
				t.Error("want 100 to 200 connections in the busiest second")
			}
		})
	}
}

// portOfAllHosts returns a port that this test holds on every loopback address.
func portOfAllHosts(t *testing.T, answers bool) int {
	var plain net.ListenConfig
	plain.SetMultipathTCP(false) // such sockets take no filter
	listener, err := plain.Listen(t.Context(), "tcp4", ":0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	if !answers {
		dropPackets(t, listener)
	}
	return listener.Addr().(*net.TCPAddr).Port
}

// saveSilentRegion writes a last-good file. Each of its apps has 100 machines, on different hosts.
func saveSilentRegion(t *testing.T, dir string, perHost, port int) {
	now := time.Now()
	co := core.New("")
	for i := range silentMachines {
		app := fmt.Sprint("app-", i/100)
		host := i % (silentMachines / perHost)
		m := machineAt(fmt.Sprint(i), fmt.Sprintf("127.%d.%d.%d:%d", 1+host>>16, host>>8&255, host&255, port), false)
		m.App = app
		co.Step(m, now)
		if i%100 == 99 {
			status := stands(clusterv1.CoverageState_COVERAGE_STATE_LIVE)
			status.App = app
			co.Step(status, now)
			whole := synced(true)
			whole.App = app
			co.Step(whole, now)
		}
	}
	co.Ready()
	if err := os.WriteFile(filepath.Join(dir, catalog.LastGood), co.Append(nil, "test", now), 0o600); err != nil {
		t.Fatal(err)
	}
}

// processorTime returns how much of it this process uses in the coming time.
func processorTime(t *testing.T, during time.Duration) time.Duration {
	used := func() time.Duration {
		var usage syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for a bad argument
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	before := used()
	if err := backoff.Wait(t.Context(), during); err != nil {
		t.Fatal(err)
	}
	return used() - before
}

// busiestSecond returns the highest number of sorted times within one second.
func busiestSecond(times []time.Time) (most int) {
	first := 0
	for i, at := range times {
		for at.Sub(times[first]) > time.Second {
			first++
		}
		most = max(most, i-first+1)
	}
	return most
}
