package nameserver

import (
	"errors"

	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus"
)

type metrics struct {
	answers   map[int]prometheus.Counter // by response code
	limited   prometheus.Counter
	ignored   prometheus.Counter
	truncated prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	answers := register(reg, prometheus.NewCounterVec(prometheus.CounterOpts{Name: "firebreak_edge_dns_answers_total", Help: "DNS answers, by response code."}, []string{"code"}))
	m := &metrics{
		answers:   map[int]prometheus.Counter{dns.RcodeBadVers: answers.WithLabelValues("BADVERS")},
		limited:   register(reg, prometheus.NewCounter(prometheus.CounterOpts{Name: "firebreak_edge_dns_limited_total", Help: "DNS queries and connections that exceeded a limit."})),
		ignored:   register(reg, prometheus.NewCounter(prometheus.CounterOpts{Name: "firebreak_edge_dns_ignored_total", Help: "Messages that were not DNS queries, and got no reply."})),
		truncated: register(reg, prometheus.NewCounter(prometheus.CounterOpts{Name: "firebreak_edge_dns_truncated_total", Help: "DNS answers that omit machines because of the query's size limit."})),
	}
	for _, code := range []int{dns.RcodeSuccess, dns.RcodeFormatError, dns.RcodeServerFailure, dns.RcodeNameError, dns.RcodeNotImplemented, dns.RcodeRefused} {
		m.answers[code] = answers.WithLabelValues(dns.RcodeToString[code])
	}
	return m
}

// register registers a metric, or returns the one that another server of the process has registered.
func register[C prometheus.Collector](reg prometheus.Registerer, metric C) C {
	if reg == nil {
		return metric
	}
	if other, ok := errors.AsType[prometheus.AlreadyRegisteredError](reg.Register(metric)); ok {
		return other.ExistingCollector.(C)
	}
	return metric
}
