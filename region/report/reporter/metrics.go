package reporter

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	sessions    prometheus.Gauge
	active      prometheus.Gauge
	braked      prometheus.Gauge
	sent        *prometheus.CounterVec // by kind
	refused     prometheus.Counter
	dropped     prometheus.Counter
	unconfirmed prometheus.Counter
	delayed     prometheus.Counter
}

// newMetrics registers the metrics with reg. If reg is nil, they stay unregistered.
func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	return &metrics{
		sessions: f.NewGauge(prometheus.GaugeOpts{
			Name: "firebreak_report_sessions", Help: "Global nodes that this node is connected to, to report its region's apps."}),
		active: f.NewGauge(prometheus.GaugeOpts{
			Name: "firebreak_report_active", Help: "1 while this node is the gateway that reports its region's apps to the global nodes."}),
		braked: f.NewGauge(prometheus.GaugeOpts{
			Name: "firebreak_report_held_withdrawals", Help: "Apps of this region whose removal from the global directory is delayed by the guard against mass removals (the brake). If they are really gone, run 'firebreak region release REGION'."}),
		sent: f.NewCounterVec(prometheus.CounterOpts{
			Name: "firebreak_report_sent_total", Help: "Reports of this region's apps, and confirmations that they are current, sent to global nodes, by kind."}, []string{"kind"}),
		refused: f.NewCounter(prometheus.CounterOpts{
			Name: "firebreak_report_refused_total", Help: "Reports of this region's apps that a global node refused."}),
		dropped: f.NewCounter(prometheus.CounterOpts{
			Name: "firebreak_report_dropped_total", Help: "Messages dropped because a global node stopped reading; its session is then closed."}),
		unconfirmed: f.NewCounter(prometheus.CounterOpts{
			Name: "firebreak_report_unconfirmed_total", Help: "Times this node could not confirm to a global node that its region's reported apps are current, because it had not caught up."}),
		delayed: f.NewCounter(prometheus.CounterOpts{
			Name: "firebreak_report_delayed_seconds_total", Help: "Total delay of this region's app reports, caused by the region exceeding its write rate limit on a global node."}),
	}
}
