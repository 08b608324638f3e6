// Package lagprobe measures how long a write takes to reach the other nodes of a region. Each
// node writes its row of fleet_probe now and then, and notes when the rows of others
// arrive. The delay compares the clocks of two hosts, so it is only as accurate as they
// are. A probe also shows whether the node can write at all.
package lagprobe

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Each node writes its row of fleet_probe once per probeInterval. Every other node receives it, so
// these writes are most of the load of an idle region. In a large one the interval is longer, so that a
// node receives one probe per probePerNode.
const (
	probeInterval      = time.Minute
	probePerNode       = 2 * time.Second
	probeRetryInterval = 10 * time.Second // after a failed write of any kind, so that the alarm appears and ends soon
)

// Percentiles are computed over the latest samples, by nearest rank: with fewer than 100, the p99
// is the slowest. Status omits them below MinSamples.
const (
	maxSamples   = 1024
	sampleMaxAge = 30 * time.Minute
	MinSamples   = 10
)

// sample is the propagation delay of one probe, and the time when it arrived.
type sample struct {
	at    time.Time
	delay time.Duration
}

// Config configures a Prober.
type Config struct {
	Self    fleet.Worker
	Started time.Time // when this node started
	Store   store.Store
	Before  func(context.Context) error // called before each probe, which fails if it does; may be nil
	Expired func(record.Node) bool      // reports whether a host has expired; nil means that none has
	Logger  *slog.Logger                // required
	Metrics prometheus.Registerer       // nil leaves metrics unregistered
}

// Prober writes this node's probes and measures those of other nodes. Safe for concurrent
// use.
type Prober struct {
	// Set by New, then constant.
	cfg         Config
	written     prometheus.Counter
	propagation prometheus.Histogram
	failed      chan struct{} // capacity 1; receives after a failed write of the daemon
	stopped     chan struct{} // closed by Stop

	once          sync.Once // closes stopped
	interruptions interruptions

	mu                sync.Mutex
	writeErr          error    // result of the last write of this node's probe
	samples           []sample // the latest maxSamples, the oldest first
	newestBeforeStart int64    // newest probe written before this start, in Unix milliseconds; 0 if there is none
}

// New returns a prober. Call Run to start it.
func New(cfg Config) *Prober {
	return &Prober{
		cfg: cfg,
		written: promauto.With(cfg.Metrics).NewCounter(prometheus.CounterOpts{
			Name: "firebreak_region_probes_total",
			Help: "Probe rows that this node has written to measure replication delay.",
		}),
		propagation: promauto.With(cfg.Metrics).NewHistogram(prometheus.HistogramOpts{
			Name:    "firebreak_region_propagation_seconds",
			Help:    "Time for another node's probe row to reach this node, measured with the clocks of both nodes. It omits rows from before a new peer connection, or a pause of this process over 5 s.",
			Buckets: prometheus.ExponentialBuckets(0.001, 2, 14),
		}),
		failed:  make(chan struct{}, 1),
		stopped: make(chan struct{}),
	}
}

// Tick notes that the process runs. Call it every second.
func (p *Prober) Tick() { p.interruptions.tick() }

// PeerChanged notes that a peer has connected, if it has.
func (p *Prober) PeerChanged(_ mesh.Peer, connected bool) {
	if connected {
		p.interruptions.connected()
	}
}

// Stop ends the periodic writes.
func (p *Prober) Stop() { p.once.Do(func() { close(p.stopped) }) }

// Run writes a probe at once and then after each interval, until ctx ends or Stop is
// called.
func (p *Prober) Run(ctx context.Context) error {
	p.loadNewestProbe(ctx)
	for {
		err := p.write(ctx)
		switch {
		case err == nil:
			p.written.Inc()
		case ctx.Err() == nil:
			p.cfg.Logger.Warn("cannot write the probe row that measures replication delay", "err", err)
		}
		p.mu.Lock()
		p.writeErr = err
		p.mu.Unlock()
		pause := p.interval()
		if err != nil {
			pause = probeRetryInterval
		}
		if !p.waitUntilDue(ctx, pause) {
			return nil
		}
	}
}

func (p *Prober) write(ctx context.Context) error {
	if p.cfg.Before != nil {
		if err := p.cfg.Before(ctx); err != nil {
			return err
		}
	}
	row := store.Row{record.Of(string(p.cfg.Self)), record.Of(time.Now().UnixMilli())}
	_, err := p.cfg.Store.Update(throttle.WithMode(ctx, throttle.Never), func(tx store.Tx) error { return tx.Put(table.Probe, row) })
	return err
}

// interval returns the time until the next probe. In a large region it varies, so that nodes that started
// together do not write together.
func (p *Prober) interval() time.Duration {
	var d time.Duration
	for node, at := range p.cfg.Store.Received().Nodes {
		if !at.Evicted() && (p.cfg.Expired == nil || !p.cfg.Expired(node)) {
			d += probePerNode
		}
	}
	if d <= probeInterval {
		return probeInterval
	}
	return d/2 + rand.N(d)
}

// waitUntilDue waits until the next probe is due. It returns false if Run must end.
func (p *Prober) waitUntilDue(ctx context.Context, pause time.Duration) bool {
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

// Store returns the node's store, wrapped so that a failed write triggers an early probe.
func (p *Prober) Store() store.Store { return probingStore{p.cfg.Store, p.failed} }

type probingStore struct {
	store.Store
	failed chan<- struct{}
}

func (s probingStore) Update(ctx context.Context, fn func(store.Tx) error) (store.Commit, error) {
	c, err := s.Store.Update(ctx, fn)
	if err != nil && ctx.Err() == nil {
		wakeup.Send(s.failed)
	}
	return c, err
}

// WriteError returns the error of the last write of this node's probe.
func (p *Prober) WriteError() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.writeErr
}

// loadNewestProbe finds the newest probe in the database from before this start. It
// tells how old the rows on disk may be.
func (p *Prober) loadNewestProbe(ctx context.Context) {
	snap, err := p.cfg.Store.Snapshot(ctx)
	if err != nil {
		return
	}
	defer snap.Close()
	var newest int64
	_ = snap.Scan(table.Probe, nil, func(row store.Row, _ record.Position, _ int64) error {
		if at := row[1].Int; at < p.cfg.Started.UnixMilli() {
			newest = max(newest, at)
		}
		return nil
	})
	p.mu.Lock()
	p.newestBeforeStart = newest
	p.mu.Unlock()
}

// LastKnownCurrent returns when the rows that this node had at its start were last
// known to be current: the time of the newest probe among them, or, without one, the
// start itself.
func (p *Prober) LastKnownCurrent() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.newestBeforeStart == 0 {
		return p.cfg.Started
	}
	return time.UnixMilli(p.newestBeforeStart)
}

// OnEntry records the delay of probes that arrived. It skips probes written before this
// start, a pause or a reconnection: they came by catching up, so their delay says nothing
// about propagation.
func (p *Prober) OnEntry(e store.Entry) {
	now := time.Now()
	for _, c := range e.Changes {
		if c.Table != table.Probe || len(c.New) != 2 || c.New[0].Data == string(p.cfg.Self) {
			continue
		}
		at := time.UnixMilli(c.New[1].Int)
		if p.interruptions.since(at) {
			continue
		}
		took := max(now.Sub(at), 0)
		p.propagation.Observe(took.Seconds())
		p.mu.Lock()
		p.samples = append(p.samples[max(0, len(p.samples)+1-maxSamples):], sample{now, took})
		p.mu.Unlock()
	}
}

// Percentiles returns the median and the 99th percentile in milliseconds, or -1 for
// both if there are fewer than `least` samples.
func (p *Prober) Percentiles(least int) (p50, p99 int64) {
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
	at := func(q int) int64 { return sorted[(len(sorted)*q+99)/100-1].Milliseconds() }
	return at(50), at(99)
}
