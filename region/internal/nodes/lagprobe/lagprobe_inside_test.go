package lagprobe

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Nodes of an idle region rarely write probes. A node that cannot write raises an alarm
// soon nevertheless, because a failed write of its daemon triggers a probe.
func TestFailedWriteHastensTheNextProbe(t *testing.T) {
	for _, tt := range []struct{ failsAfter, want time.Duration }{
		{2 * time.Minute, time.Minute}, {time.Second, 10 * time.Second}, {30 * time.Second, 30 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := New(Config{})
			fails := time.AfterFunc(tt.failsAfter, func() { p.failed <- struct{}{} })
			defer fails.Stop()
			start := time.Now()
			if !p.waitUntilDue(t.Context(), probeInterval) || time.Since(start) != tt.want {
				t.Errorf("with a failure after %v the next probe comes after %v, want %v", tt.failsAfter, time.Since(start), tt.want)
			}
		})
	}
}

func TestPercentilesNeedEnoughRecentSamples(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(Config{})
		for i := range 10 {
			if _, p99 := p.Percentiles(MinSamples); p99 != -1 {
				t.Errorf("the p99 of %d samples is %d", i, p99)
			}
			p.samples = append(p.samples, sample{time.Now(), time.Duration(i) * time.Second})
		}
		if _, p99 := p.Percentiles(MinSamples); p99 != 9000 {
			t.Errorf("p99 %d, want the slowest of ten samples, 9000", p99)
		}
		time.Sleep(sampleMaxAge)
		if _, p99 := p.Percentiles(1); p99 != -1 {
			t.Errorf("after half an hour it is still %d", p99)
		}
	})
}

func TestProbesThatArriveByCatchingUpAreNoSamples(t *testing.T) {
	run := func(p *Prober) {
		for range 90 {
			time.Sleep(time.Second)
			p.Tick()
		}
	}
	for _, tt := range []struct {
		name      string
		meanwhile func(*Prober)
		want      int64
	}{
		{"slow", run, 90_000},
		{"reconnected", func(p *Prober) { run(p); p.PeerChanged(mesh.Peer{}, true) }, -1},
		{"paused", func(p *Prober) { time.Sleep(90 * time.Second); p.Tick() }, -1},
		{"paused, before the first tick", func(*Prober) { time.Sleep(90 * time.Second) }, -1},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := New(Config{})
			p.Tick()
			probe := store.Change{Table: table.Probe, New: store.Row{record.Of("peer"), record.Of(time.Now().UnixMilli())}}
			tt.meanwhile(p)
			p.OnEntry(store.Entry{Changes: []store.Change{probe}})
			if _, p99 := p.Percentiles(1); p99 != tt.want {
				t.Errorf("%s: p99 is %d ms, want %d", tt.name, p99, tt.want)
			}
		})
	}
}
