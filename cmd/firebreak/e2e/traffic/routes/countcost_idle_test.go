//go:build idle

package routes

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// Both proxies run at the same time, so other work on the host slows them alike.
func TestCountingCostsAProxyLittle(t *testing.T) {
	const rounds, clients, requests = 41, 4, 250
	const maxRatio = 1.3 // Caddy costs 1.2, and the rest is room for noise
	w := newWorld(t, real.Config{NoCanary: true})
	w.publish(t, home, startMachine(t, "web", "", "shop."+plain), startMachine(t, "web", "", "shop."+plain))
	r := request{host: "shop." + plain}
	for _, kind := range []realproxy.Kind{realproxy.Nginx, realproxy.HAProxy, realproxy.Caddy, realproxy.Traefik} {
		t.Run(string(kind), func(t *testing.T) {
			var fronts []*front
			for _, count := range []string{config.CountOff, ""} {
				f := w.startFront(t, kind, func(cfg *realproxy.Config) {
					cfg.Name += count
					cfg.Routes.Count = count
					cfg.AccessLog = kind == realproxy.Nginx || kind == realproxy.HAProxy // as in Debian's packages
				})
				f.http.await(t, r, "web")
				fronts = append(fronts, f)
			}
			var without, ratios []float64
			for range rounds {
				var costs [2]float64
				var sending sync.WaitGroup
				for i, f := range fronts {
					costs[i] = -groupCPU(t, f.ProxyPID())
					for range clients {
						sending.Go(func() { f.sendOnOneConnection(t, r, requests) })
					}
				}
				sending.Wait()
				for i, f := range fronts {
					costs[i] += groupCPU(t, f.ProxyPID())
				}
				without = append(without, costs[0]/(clients*requests))
				ratios = append(ratios, costs[1]/costs[0])
			}
			slices.Sort(without)
			slices.Sort(ratios)
			t.Logf("a request costs %.0f µs without counting, and %.2f times that with it (%.2f to %.2f)",
				without[rounds/2]*1e6, ratios[rounds/2], ratios[0], ratios[rounds-1])
			if ratios[rounds/2] > maxRatio {
				t.Errorf("want at most %v times", maxRatio)
			}
		})
	}
}

func (f *front) sendOnOneConnection(t *testing.T, r request, times int) {
	conn, err := f.http.dial(r.host)
	if err != nil {
		t.Error(err)
		return
	}
	defer conn.Close()
	for range times {
		if a := r.sendOn(conn); a.outcome != "web" {
			t.Error(a.outcome)
			return
		}
	}
}

// groupCPU returns the seconds for which the threads of a process group have run.
func groupCPU(t *testing.T, group int) (seconds float64) {
	all, err := procfs.AllProcs()
	harness.Check(t, err)
	for _, p := range all {
		if stat, err := p.Stat(); err != nil || stat.PGRP != group {
			continue
		}
		threads, _ := procfs.AllThreads(p.PID) // it may have ended
		for _, thread := range threads {
			stat, _ := thread.Schedstat()
			seconds += float64(stat.RunningNanoseconds) / 1e9
		}
	}
	return seconds
}

// The test writes the lines of nginx itself, because a small host cannot pass that many requests.
func TestAnEdgeStaysSmallAtTenThousandRequestsASecond(t *testing.T) {
	const seconds, maxGrowth = 10, 32 << 20
	c := newWorld(t, real.Config{NoCanary: true}).startCounter(t, realproxy.Nginx)
	key, err := os.ReadFile(filepath.Join(c.Dir, "data", "count-key"))
	harness.Check(t, err)
	conn, err := net.Dial("udp", c.Routes.Count)
	harness.Check(t, err)
	defer conn.Close()
	memory := func() int {
		p, err := procfs.NewProc(c.EdgePID())
		harness.Check(t, err)
		stat, err := p.Stat()
		harness.Check(t, err)
		return stat.ResidentMemory()
	}
	before := memory()
	cpu := groupCPU(t, c.EdgePID())
	began := time.Now()
	pace := time.NewTicker(time.Millisecond)
	defer pace.Stop()
	sent := 0
	for time.Since(began) < seconds*time.Second {
		<-pace.C
		for ; sent < int(time.Since(began).Seconds()*10_000); sent++ {
			machine := c.shop.server.Listener.Addr().String()
			if sent%2 == 1 { // an address that no machine has
				machine = fmt.Sprintf("10.%d.%d.%d:80", byte(sent>>16), byte(sent>>8), byte(sent))
			}
			_, err := fmt.Fprintf(conn, "<190>nginx: |%s|0.shop.%s.public|200|%s|200", key, c.domain, machine)
			harness.Check(t, err)
		}
	}
	got, err := c.counts(t, c.shop)
	harness.Check(t, err)
	t.Logf("the edge has counted %d of %d requests of one machine, used %.0f %% of a core, and gone from %d to %d MiB",
		got.requests, sent/2, (groupCPU(t, c.EdgePID())-cpu)*100/seconds, before>>20, memory()>>20)
	if memory() > before+maxGrowth || got.requests < uint64(sent/2*9/10) {
		t.Error("want nine tenths of the requests, and at most 32 MiB more")
	}
}
