package runner

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Traffic counts frames of a class.
type Traffic struct{ Frames, Bytes uint64 }

type traffic struct{ frames, bytes atomic.Uint64 }

func (t *traffic) add(bytes int) {
	t.frames.Add(1)
	t.bytes.Add(uint64(bytes))
}

func (t *traffic) read() Traffic { return Traffic{t.frames.Load(), t.bytes.Load()} }

// counts are the counters of a runner. Traffic is indexed by class: push, then sync.
type counts struct {
	written, arrived, taken, duplicates, early, pushDropped, inDropped, malformed, unknown, foreign, dropped, damaged, listings, collected atomic.Uint64

	sent, received [2]traffic
}

// Stats is the state of a runner, and what it has counted since it was made. Traffic is indexed
// by class: push, then sync.
type Stats struct {
	Starts         int // nodes from which something was received
	Early          int // changesets that wait for an earlier one
	Waiting        int // changesets that wait to be merged
	WaitingBytes   int
	Behind         map[record.Node]uint64 // changesets that each peer has and this node lacks
	Sent, Received [2]Traffic
}

// MostBehind returns how many changesets this node lacked when it last compared with the
// peer that was furthest ahead.
func (s Stats) MostBehind() (most uint64) {
	for _, lacks := range s.Behind {
		most = max(most, lacks)
	}
	return most
}

// Stats returns the current state and counters.
func (r *Runner) Stats() Stats {
	s := Stats{Starts: len(r.cfg.Store.Received().Nodes)}
	for i := range s.Sent {
		s.Sent[i], s.Received[i] = r.counts.sent[i].read(), r.counts.received[i].read()
	}
	s.Waiting, s.WaitingBytes = r.in.bytes()
	r.mu.Lock()
	defer r.mu.Unlock()
	s.Behind = r.core.Behind()
	for _, p := range r.peers {
		s.Early += len(p.early)
	}
	return s
}

// number is a metric whose only label is the shard.
type number struct {
	desc  *prometheus.Desc
	value func(Stats) float64
}

// metrics exports a runner's stats to Prometheus.
type metrics struct {
	r       *Runner
	numbers []number
	events  *prometheus.Desc
	frames  *prometheus.Desc
	bytes   *prometheus.Desc
}

const eventsHelp = "Replication events, by event. " +
	"Changesets (transactions): written (on this node), arrived (pushed by peers), taken (arrived and applied), duplicate (already known), " +
	"early (arrived before an earlier one), push_dropped and queue_dropped (the send or receive queue was full; a sync delivers them later). " +
	"Messages: malformed (unreadable or rejected), foreign (with a changeset that the sender did not write), unknown (from a later release). " +
	"Others: disconnected (peers dropped after ten malformed or foreign messages), listing (syncs of more than one page), " +
	"collected (tombstones removed), damaged and repaired (rows differed from a peer's: check the disk of the node that the log names)."

func newMetrics(r *Runner) *metrics {
	shard := prometheus.Labels{"lane": r.cfg.Shard}
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("firebreak_replica_"+name, help, labels, shard)
	}
	return &metrics{
		r: r,
		numbers: []number{
			{desc("writers", "Nodes whose writes this node has received."), func(s Stats) float64 { return float64(s.Starts) }},
			{desc("gap_versions", "Transactions (changesets) that arrived out of order and are waiting for earlier ones."), func(s Stats) float64 { return float64(s.Early) }},
			{desc("queue_deliveries", "Transactions (changesets) from peers that are waiting to be applied."), func(s Stats) float64 { return float64(s.Waiting) }},
			{desc("queue_bytes", "Approximate size in bytes of the transactions (changesets) from peers that are waiting to be applied."), func(s Stats) float64 { return float64(s.WaitingBytes) }},
			{desc("behind_versions", "Transactions (changesets) by which this node lagged its most advanced peer at the last comparison. If it stays above 0 for minutes, syncs are failing."), behind},
		},
		events: desc("events_total", eventsHelp, "event"),
		frames: desc("frames_total", "Replication messages, by class (push or sync) and direction.", "class", "direction"),
		bytes:  desc("bytes_total", "Bytes of replication messages, by class (push or sync) and direction.", "class", "direction"),
	}
}

func behind(s Stats) float64 { return float64(s.MostBehind()) }

// Describe implements prometheus.Collector.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	for _, n := range m.numbers {
		ch <- n.desc
	}
	ch <- m.events
	ch <- m.frames
	ch <- m.bytes
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	s, c := m.r.Stats(), &m.r.counts
	for _, n := range m.numbers {
		ch <- prometheus.MustNewConstMetric(n.desc, prometheus.GaugeValue, n.value(s))
	}
	for name, n := range map[string]*atomic.Uint64{
		"written": &c.written, "arrived": &c.arrived, "taken": &c.taken, "duplicate": &c.duplicates, "early": &c.early,
		"push_dropped": &c.pushDropped, "malformed": &c.malformed, "unknown": &c.unknown, "foreign": &c.foreign,
		"damaged": &c.damaged, "listing": &c.listings, "collected": &c.collected, "disconnected": &c.dropped,
		"queue_dropped": &c.inDropped, "repaired": &c.damaged,
	} {
		ch <- prometheus.MustNewConstMetric(m.events, prometheus.CounterValue, float64(n.Load()), name)
	}
	for _, dir := range []struct {
		name string
		by   [2]Traffic
	}{{"sent", s.Sent}, {"received", s.Received}} {
		for i, t := range dir.by {
			class := (mesh.Push + mesh.Class(i)).String()
			ch <- prometheus.MustNewConstMetric(m.frames, prometheus.CounterValue, float64(t.Frames), class, dir.name)
			ch <- prometheus.MustNewConstMetric(m.bytes, prometheus.CounterValue, float64(t.Bytes), class, dir.name)
		}
	}
}
