package nameserver

import (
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
	answers := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "firebreak_edge_dns_answers_total", Help: "DNS answers, by response code."}, []string{"code"})
	m := &metrics{
		answers:   map[int]prometheus.Counter{dns.RcodeBadVers: answers.WithLabelValues("BADVERS")},
		limited:   prometheus.NewCounter(prometheus.CounterOpts{Name: "firebreak_edge_dns_limited_total", Help: "DNS queries and connections that exceeded a limit."}),
		ignored:   prometheus.NewCounter(prometheus.CounterOpts{Name: "firebreak_edge_dns_ignored_total", Help: "Messages that were not DNS queries, and got no reply."}),
		truncated: prometheus.NewCounter(prometheus.CounterOpts{Name: "firebreak_edge_dns_truncated_total", Help: "DNS answers that omit machines because of the query's size limit."}),
	}
	for _, code := range []int{dns.RcodeSuccess, dns.RcodeFormatError, dns.RcodeServerFailure, dns.RcodeNameError, dns.RcodeNotImplemented, dns.RcodeRefused} {
		m.answers[code] = answers.WithLabelValues(dns.RcodeToString[code])
	}
	if reg != nil {
		reg.MustRegister(answers, m.limited, m.ignored, m.truncated)
	}
	return m
}

func (m *metrics) answered(rcode int) { m.answers[rcode].Inc() }
