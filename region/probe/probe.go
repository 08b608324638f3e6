//go:build ignore

package region

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Each node writes its row of fleet_probe once per probeInterval. Every other node
// receives it, so these writes are most of the load of an idle region.
const (
	probeInterval      = time.Minute
	probeRetryInterval = 10 * time.Second // after a failed write of any kind, so that the alarm appears and ends soon
)

// Percentiles are computed over the latest samples. Status omits them below minSamples,
// where the p99 would only be the slowest sample.
const (
	maxSamples   = 1024
	sampleMaxAge = 30 * time.Minute
	minSamples   = 10
)

// sample is the propagation delay of one probe, and the time when it arrived.
type sample struct {
	at    time.Time
	delay time.Duration
}

// probes writes this node's row of fleet_probe and measures how long the rows of other
// nodes took to arrive. The delay compares the clocks of two hosts, so it is only as
// accurate as they are.
type probes struct {
	n       *Node
	failed  chan struct{} // capacity 1; receives after a failed write of the daemon
	stopped chan struct{} // closed by stop
	once    sync.Once

	interruptions interruptions // fed by members

	mu                sync.Mutex
	writeErr          error    // result of the last write of this node's probe
	samples           []sample // ring buffer
	nextSample        int
	newestBeforeStart int64 // newest probe written before this start, in Unix milliseconds; 0 if there is none
}

func newProbes(n *Node) *probes {
	return &probes{n: n, failed: make(chan struct{}, 1), stopped: make(chan struct{})}
}

func (p *probes) stop() { p.once.Do(func() { close(p.stopped) }) }

// run writes a probe at once and then after each interval, until ctx ends or stop is
// called.
func (p *probes) run(ctx context.Context) error {
	p.loadNewestProbe(ctx)
	for {
		row := store.Row{record.Of(string(p.n.cfg.Node)), record.Of(time.Now().UnixMilli())}
		_, err := p.n.db.Update(ctx, func(tx store.Tx) error { return tx.Put(table.Probe, row) })
		switch {
		case err == nil:
			p.n.metrics.probesWritten.Inc()
		case ctx.Err() == nil:
			p.n.log.Warn("could not write the probe", "err", err)
		}
		p.mu.Lock()
		p.writeErr = err
		p.mu.Unlock()
		pause := probeInterval
		if err != nil {
			pause = probeRetryInterval
		}
		if !p.waitUntilDue(ctx, pause) {
			return nil
		}
	}
}

// waitUntilDue waits until the next probe is due. It returns false if run must end.
func (p *probes) waitUntilDue(ctx context.Context, pause time.Duration) bool {
	since, timer := time.Now(), time.NewTimer(pause)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return false
		case <-p.stopped:
			return false
		case <-p.failed:
			timer.Reset(min(pause, probeRetryInterval) - time.Since(since))
		case <-timer.C:
			return true
		}
	}
}

// probingStore is a store that triggers an early probe after a failed write. The probe
// shows whether the node can write at all.
type probingStore struct {
	store.Store
	failed chan<- struct{}
}

func (t probingStore) Update(ctx context.Context, fn func(store.Tx) error) (store.Commit, error) {
	c, err := t.Store.Update(ctx, fn)
	if err != nil && ctx.Err() == nil {
		select {
		case t.failed <- struct{}{}:
		default:
		}
	}
	return c, err
}

// writeError returns the error of the last write of this node's probe.
func (p *probes) writeError() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.writeErr
}

// loadNewestProbe finds the newest probe in the database from before this start. It
// tells how old the rows on disk may be.
func (p *probes) loadNewestProbe(ctx context.Context) {
	snap, err := p.n.db.Snapshot(ctx)
	if err != nil {
		return
	}
	defer snap.Close()
	var newest int64
	_ = snap.Scan(table.Probe, nil, func(row store.Row, _ record.Position, _ int64) error {
		if at := row[1].Int; at < p.n.started.UnixMilli() {
			newest = max(newest, at)
		}
		return nil
	})
	p.mu.Lock()
	p.newestBeforeStart = newest
	p.mu.Unlock()
}

// lastKnownCurrent returns when the rows that this node had at its start were last
// known to be current: the time of the newest probe among them, or, without one, the
// start itself.
func (p *probes) lastKnownCurrent() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.newestBeforeStart == 0 {
		return p.n.started
	}
	return time.UnixMilli(p.newestBeforeStart)
}

// onEntry records the delay of probes that arrived. It skips probes written before this
// start, a pause or a reconnection: they came by catching up, so their delay says nothing
// about propagation.
func (p *probes) onEntry(e store.Entry) {
	now := time.Now()
	for _, c := range e.Changes {
		if c.Table != table.Probe || len(c.New) != 2 || c.New[0].Data == string(p.n.cfg.Node) {
			continue
		}
		at := time.UnixMilli(c.New[1].Int)
		if p.interruptions.since(at) {
			continue
		}
		took := max(now.Sub(at), 0)
		p.n.metrics.propagation.Observe(took.Seconds())
		p.mu.Lock()
		if len(p.samples) < maxSamples {
			p.samples = append(p.samples, sample{now, took})
		} else {
			p.samples[p.nextSample] = sample{now, took}
		}
		p.nextSample = (p.nextSample + 1) % maxSamples
		p.mu.Unlock()
	}
}

// percentiles returns the median and the 99th percentile in milliseconds, or -1 for
// both if there are fewer than `least` samples.
func (p *probes) percentiles(least int) (p50, p99 int64) {
	var sorted []time.Duration
	p.mu.Lock()
	for _, s := range p.samples {
		if time.Since(s.at) < sampleMaxAge {
			sorted = append(sorted, s.delay)
		}
	}
	p.mu.Unlock()
	slices.Sort(sorted)
	if len(sorted) < least {
		return -1, -1
	}
	at := func(q int) int64 { return sorted[(len(sorted)-1)*q/100].Milliseconds() }
	return at(50), at(99)
}
