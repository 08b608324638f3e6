package rpc

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	handled *prometheus.CounterVec   // by method and code
	seconds *prometheus.HistogramVec // by method
	denied  prometheus.Counter
	panics  prometheus.Counter
}

// newMetrics creates the metrics of one listener: "tcp" or "socket". A node has
// both.
func newMetrics(reg prometheus.Registerer, listener string) *metrics {
	if reg != nil {
		reg = prometheus.WrapRegistererWith(prometheus.Labels{"listener": listener}, reg)
	}
	f := promauto.With(reg)
	return &metrics{
		handled: f.NewCounterVec(prometheus.CounterOpts{
			Name: "firebreak_rpc_handled_total", Help: "gRPC calls handled, by method and status code.",
		}, []string{"method", "code"}),
		seconds: f.NewHistogramVec(prometheus.HistogramOpts{
			Name: "firebreak_rpc_seconds", Help: "Time to handle a gRPC call, by method; for a stream, its lifetime.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 4, 10),
		}, []string{"method"}),
		denied: f.NewCounter(prometheus.CounterOpts{
			Name: "firebreak_rpc_denied_total", Help: "gRPC calls denied because the caller is not authorized.",
		}),
		panics: f.NewCounter(prometheus.CounterOpts{
			Name: "firebreak_rpc_panics_total", Help: "gRPC handlers that panicked; each panic failed only its own call.",
		}),
	}
}
