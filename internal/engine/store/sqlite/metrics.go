package sqlite

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
)

// metrics are the Prometheus metrics of one database. The shard is a constant label, since the
// databases of all shards use one registry.
type metrics struct {
	reg         prometheus.Registerer
	all         []prometheus.Collector
	local       *prometheus.CounterVec
	deliveries  *prometheus.CounterVec
	applied     prometheus.Counter // of deliveries
	commits     prometheus.Histogram
	writes      prometheus.Histogram
	fsyncs      prometheus.Histogram
	slices      prometheus.Histogram
	checkpoints prometheus.Counter
	queries     *prometheus.CounterVec
	capped      prometheus.Counter
	isolated    prometheus.Counter
	delayed     prometheus.Counter
	schemaSteps *prometheus.HistogramVec
}

// Numbers of histogram buckets. The first bucket ends at 0.25 ms, and each next one at twice that.
const (
	upTo2s  = 14
	upTo30s = 18
)

func newMetrics(reg prometheus.Registerer, db *DB) *metrics {
	labels := prometheus.Labels{"lane": db.cfg.Shard}
	name := func(n, help string) prometheus.Opts {
		return prometheus.Opts{Namespace: "firebreak", Subsystem: "store", Name: n, Help: help, ConstLabels: labels}
	}
	histogram := func(n, help string, buckets int) prometheus.Histogram {
		return prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: "firebreak", Subsystem: "store", Name: n, Help: help, ConstLabels: labels,
			Buckets: prometheus.ExponentialBuckets(0.00025, 2, buckets),
		})
	}
	m := &metrics{
		reg:         reg,
		local:       prometheus.NewCounterVec(prometheus.CounterOpts(name("local_writes_total", "Write transactions made on this node, by outcome.")), []string{"outcome"}),
		deliveries:  prometheus.NewCounterVec(prometheus.CounterOpts(name("deliveries_total", "Transactions (changesets) that peers pushed, by outcome.")), []string{"outcome"}),
		commits:     histogram("local_commit_seconds", "Duration of one group commit of local writes, excluding the fsync.", upTo2s),
		writes:      histogram("write_seconds", "Duration of one local write, including the fsync and the wait for the write lock, but not delays from the write rate limit.", upTo30s),
		fsyncs:      histogram("fsync_seconds", "Duration of one fsync of the write-ahead log, recorded when the fsync returns.", upTo30s),
		slices:      histogram("apply_slice_seconds", "Duration of applying one batch of changes from peers, including the commit.", upTo2s),
		checkpoints: prometheus.NewCounter(prometheus.CounterOpts(name("wal_checkpoints_total", "SQLite checkpoints of the write-ahead log (not the checkpoints used for backups)."))),
		queries:     prometheus.NewCounterVec(prometheus.CounterOpts(name("queries_total", "Read-only statements, by outcome.")), []string{"outcome"}),
	}
	m.applied = m.deliveries.WithLabelValues("applied")
	m.capped = prometheus.NewCounter(prometheus.CounterOpts(name("withheld_cap_total", "Transactions from peers rejected because too many bytes from the same node are already withheld (received but not applied).")))
	m.delayed = prometheus.NewCounter(prometheus.CounterOpts(name("local_delayed_seconds_total", "Total time that local writes were delayed by this node's write rate limit.")))
	m.isolated = prometheus.NewCounter(prometheus.CounterOpts(name("isolated_total", "Batches of changes from peers that failed to apply and were retried record by record.")))
	m.schemaSteps = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Namespace: "firebreak", Subsystem: "store", Name: "schema_step_seconds", ConstLabels: labels,
		Help: "Time that one step of a schema change blocked other writes, by step.", Buckets: prometheus.ExponentialBuckets(0.001, 4, 10),
	}, []string{"step"})
	told := func(n func(*ddl.Status) int) func() float64 {
		return func() float64 {
			if s := db.Schema.Published(); s != nil {
				return float64(n(s))
			}
			return 0
		}
	}
	gauge := func(n, help string, fn func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts(name(n, help)), fn)
	}
	m.all = []prometheus.Collector{
		m.local, m.deliveries, m.commits, m.writes, m.fsyncs, m.slices, m.checkpoints, m.queries, m.capped, m.isolated, m.delayed, m.schemaSteps,
		gauge("schema_pending_steps", "Schema change steps that this node has not applied yet.", told(func(s *ddl.Status) int { return len(s.Pending) })),
		gauge("schema_idle_definitions", "Tables and indexes that are defined but cannot take effect, because of a name conflict or the table limit.", told(func(s *ddl.Status) int { return len(s.Idle) })),
		gauge("withheld_records", "Withheld records: received from peers but not applied to their table.", func() float64 { return float64(db.withheld().all()) }),
		gauge("wal_bytes", "Size of the write-ahead log in bytes.", func() float64 { return float64(db.file.Log.Size()) }),
		gauge("log_readers", "Readers that prevent a large write-ahead log from being reset.", func() float64 { return float64(len(db.file.Log.Pinned())) }),
		gauge("apply_paused", "1 while the write-ahead log is so large that the node does not apply changes from peers. The usual cause is a long-running read transaction.", func() float64 {
			if !db.file.Log.Paused() {
				return 0
			}
			return 1
		}),
		gauge("apply_queue", "Writes that are waiting for the database's write lock.", func() float64 { return float64(db.writer.waiting.Load()) }),
	}
	for _, r := range store.Reasons {
		o := name("withheld_by_reason", "Withheld records (received from peers but not applied to their table), by reason.")
		o.ConstLabels = prometheus.Labels{"lane": db.cfg.Shard, "reason": string(r)}
		m.all = append(m.all, prometheus.NewGaugeFunc(prometheus.GaugeOpts(o), func() float64 { return float64(db.withheld()[reasonIndex(r)]) }))
	}
	return m
}

// register registers the metrics. Two databases of the same shard need different registries.
func (m *metrics) register() error {
	if m.reg == nil {
		return nil
	}
	for i, c := range m.all {
		if err := m.reg.Register(c); err != nil {
			m.all = m.all[:i]
			m.unregister()
			return fmt.Errorf("metrics: %w", err)
		}
	}
	return nil
}

func (m *metrics) unregister() {
	if m.reg != nil {
		for _, c := range m.all {
			m.reg.Unregister(c)
		}
	}
}

func (m *metrics) synced(took time.Duration) { m.fsyncs.Observe(took.Seconds()) }

func outcomeLabel(c store.Commit, err error) string {
	switch {
	case err != nil:
		return "refused"
	case c.Records == 0:
		return "unchanged"
	}
	return "committed"
}

// delivered returns the counter of changesets with this outcome.
func (m *metrics) delivered(s store.Status) prometheus.Counter {
	switch s {
	case store.Applied:
		return m.applied
	case store.Known:
		return m.deliveries.WithLabelValues("duplicate")
	case store.Early:
		return m.deliveries.WithLabelValues("early")
	}
	return m.deliveries.WithLabelValues("rejected")
}
