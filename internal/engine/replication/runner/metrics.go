package runner

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// traffic counts frames of a class.
type traffic struct{ frames, bytes atomic.Uint64 }

func (t *traffic) add(bytes int) {
	t.frames.Add(1)
	t.bytes.Add(uint64(bytes))
}

// counts are the counters of a runner. Traffic is indexed by class: push, then sync.
type counts struct {
	written, arrived, taken, duplicates, early, pushDropped, inDropped, malformed, unknown, foreign, dropped, damaged, listings, collected atomic.Uint64

	sent, received [2]traffic
}

// Stats is the state of a runner.
type Stats struct {
	Early  int                    // changesets that wait for an earlier one
	Behind map[record.Node]uint64 // changesets that each peer has and this node lacks
}

// MostBehind returns how many changesets this node lacked when it last compared with the
// peer that was furthest ahead.
func (s Stats) MostBehind() (most uint64) {
	for _, lacks := range s.Behind {
		most = max(most, lacks)
	}
	return most
}

// Stats returns the current state.
func (r *Runner) Stats() Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := Stats{Behind: r.core.Behind()}
	for _, p := range r.peers {
		s.Early += len(p.early)
	}
	return s
}

// metrics exports a runner's state and counters to Prometheus.
type metrics struct {
	r                                             *Runner
	writers, early, waiting, waitingBytes, behind *prometheus.Desc
	events, frames, bytes                         *prometheus.Desc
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
		r:            r,
		writers:      desc("writers", "Nodes whose writes this node has received."),
		early:        desc("gap_versions", "Transactions (changesets) that arrived out of order and are waiting for earlier ones."),
		waiting:      desc("queue_deliveries", "Transactions (changesets) from peers that are waiting to be applied."),
		waitingBytes: desc("queue_bytes", "Approximate size in bytes of the transactions (changesets) from peers that are waiting to be applied."),
		behind:       desc("behind_versions", "Transactions (changesets) by which this node lagged its most advanced peer at the last comparison. If it stays above 0 for minutes, syncs are failing."),
		events:       desc("events_total", eventsHelp, "event"),
		frames:       desc("frames_total", "Replication messages, by class (push or sync) and direction.", "class", "direction"),
		bytes:        desc("bytes_total", "Bytes of replication messages, by class (push or sync) and direction.", "class", "direction"),
	}
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) { prometheus.DescribeByCollect(m, ch) }

// Collect implements prometheus.Collector.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	s, c := m.r.Stats(), &m.r.counts
	waiting, waitingBytes := m.r.in.bytes()
	gauge := func(desc *prometheus.Desc, value float64) {
		ch <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value)
	}
	gauge(m.writers, float64(len(m.r.cfg.Store.Received().Nodes)))
	gauge(m.early, float64(s.Early))
	gauge(m.waiting, float64(waiting))
	gauge(m.waitingBytes, float64(waitingBytes))
	gauge(m.behind, float64(s.MostBehind()))
	for name, n := range map[string]*atomic.Uint64{
		"written": &c.written, "arrived": &c.arrived, "taken": &c.taken, "duplicate": &c.duplicates, "early": &c.early,
		"push_dropped": &c.pushDropped, "malformed": &c.malformed, "unknown": &c.unknown, "foreign": &c.foreign,
		"damaged": &c.damaged, "listing": &c.listings, "collected": &c.collected, "disconnected": &c.dropped,
		"queue_dropped": &c.inDropped, "repaired": &c.damaged,
	} {
		ch <- prometheus.MustNewConstMetric(m.events, prometheus.CounterValue, float64(n.Load()), name)
	}
	for direction, classes := range map[string]*[2]traffic{"sent": &c.sent, "received": &c.received} {
		for i := range classes {
			class := (mesh.Push + mesh.Class(i)).String()
			ch <- prometheus.MustNewConstMetric(m.frames, prometheus.CounterValue, float64(classes[i].frames.Load()), class, direction)
			ch <- prometheus.MustNewConstMetric(m.bytes, prometheus.CounterValue, float64(classes[i].bytes.Load()), class, direction)
		}
	}
}
