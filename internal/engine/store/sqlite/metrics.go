package sqlite

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
)

// metrics are the Prometheus metrics of one database. The lane is a constant label, since the
// databases of all lanes use one registry.
type metrics struct {
	reg         prometheus.Registerer
	all         []prometheus.Collector
	registered  bool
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
	labels := prometheus.Labels{"lane": db.cfg.Lane}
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
		local:       prometheus.NewCounterVec(prometheus.CounterOpts(name("local_writes_total", "Local transactions, by outcome.")), []string{"outcome"}),
		deliveries:  prometheus.NewCounterVec(prometheus.CounterOpts(name("deliveries_total", "Changesets that peers pushed, by outcome.")), []string{"outcome"}),
		commits:     histogram("local_commit_seconds", "Time of a group of local writes, commit included, without the fsync.", upTo2s),
		writes:      histogram("write_seconds", "Time of one local write, with its wait for the write lock and the fsync.", upTo30s),
		fsyncs:      histogram("fsync_seconds", "Time of one fsync of the write-ahead log.", upTo30s),
		slices:      histogram("apply_slice_seconds", "Time of merging what a peer sent at once, commit included.", upTo2s),
		checkpoints: prometheus.NewCounter(prometheus.CounterOpts(name("wal_checkpoints_total", "WAL checkpoints run."))),
		queries:     prometheus.NewCounterVec(prometheus.CounterOpts(name("queries_total", "Read-only statements, by outcome.")), []string{"outcome"}),
	}
	m.applied = m.deliveries.WithLabelValues("applied")
	m.capped = prometheus.NewCounter(prometheus.CounterOpts(name("withheld_cap_total", "Changesets refused because too much of their node is withheld.")))
	m.delayed = prometheus.NewCounter(prometheus.CounterOpts(name("local_delayed_seconds_total", "Time that local writes waited for this node's own budget.")))
	m.isolated = prometheus.NewCounter(prometheus.CounterOpts(name("isolated_total", "Batches that failed to merge and were merged record by record.")))
	m.schemaSteps = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Namespace: "firebreak", Subsystem: "store", Name: "schema_step_seconds", ConstLabels: labels,
		Help: "Time for which a step of a schema change kept the database, by step.", Buckets: prometheus.ExponentialBuckets(0.001, 4, 10),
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
		gauge("schema_pending_steps", "Steps of schema changes that are still to be done here.", told(func(s *ddl.Status) int { return len(s.Pending) })),
		gauge("schema_idle_definitions", "Parts of the schema that are there and cannot be in effect.", told(func(s *ddl.Status) int { return len(s.Idle) })),
		gauge("withheld_records", "Records received and not visible.", func() float64 { return float64(db.withheld().all()) }),
		gauge("wal_bytes", "Size of the write-ahead log.", func() float64 { return float64(db.file.Log.Size()) }),
		gauge("log_readers", "Readers that keep a long log from starting over.", func() float64 { return float64(len(db.file.Log.Pinned())) }),
		gauge("apply_paused", "1 while peers' records wait because the log is too long.", func() float64 {
			if !db.file.Log.Paused() {
				return 0
			}
			return 1
		}),
		prometheus.NewCounter(prometheus.CounterOpts(name("apply_passed_total", "Always 0: no delivery is passed over."))),
		gauge("apply_queue", "Writes that wait.", func() float64 { return float64(db.writer.waiting.Load()) }),
	}
	for _, r := range store.Reasons {
		o := name("withheld_by_reason", "Records received and not visible, by reason.")
		o.ConstLabels = prometheus.Labels{"lane": db.cfg.Lane, "reason": string(r)}
		m.all = append(m.all, prometheus.NewGaugeFunc(prometheus.GaugeOpts(o), func() float64 { return float64(db.withheld()[reasonIndex(r)]) }))
	}
	return m
}

// register registers the metrics. Two databases of the same lane need different registries.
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
		m.registered = true
	}
	return nil
}

func (m *metrics) unregister() {
	if m.registered {
		for _, c := range m.all {
			m.reg.Unregister(c)
		}
	}
	m.registered = false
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
