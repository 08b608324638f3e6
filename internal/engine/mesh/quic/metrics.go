package quic

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
)

type metrics struct {
	sent, received map[mesh.Class]traffic
	dropped        *prometheus.CounterVec // class, reason
	packetsIn      prometheus.Counter
	packetsDropped *prometheus.CounterVec // reason
	connections    *prometheus.CounterVec // direction
	closed         *prometheus.CounterVec // reason
	refused        *prometheus.CounterVec // direction, reason
	unknown        *prometheus.CounterVec // what
	asks           *prometheus.CounterVec // result
	peers          *prometheus.GaugeVec   // state
	unsent         prometheus.Counter
}

// traffic counts the frames of one class.
type traffic struct{ frames, bytes prometheus.Counter }

func (t traffic) add(frame []byte) {
	t.frames.Inc()
	t.bytes.Add(float64(len(frame)))
}

func newMetrics(reg prometheus.Registerer) *metrics {
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "firebreak_mesh_" + name, Help: help}, labels)
		if reg != nil {
			reg.MustRegister(c)
		}
		return c
	}
	traffics := func(frames, bytes *prometheus.CounterVec) map[mesh.Class]traffic {
		out := map[mesh.Class]traffic{}
		for _, c := range []mesh.Class{mesh.Push, mesh.Sync} {
			out[c] = traffic{frames.WithLabelValues(c.String()), bytes.WithLabelValues(c.String())}
		}
		return out
	}
	m := &metrics{
		sent: traffics(counter("frames_sent_total", "Frames written to peers.", "class"),
			counter("bytes_sent_total", "Bytes of frames written to peers.", "class")),
		received: traffics(counter("frames_received_total", "Frames received from peers.", "class"),
			counter("bytes_received_total", "Bytes of frames received from peers.", "class")),
		dropped:        counter("frames_dropped_total", "Frames not sent: the queue was full, there was no connection, or it ended.", "class", "reason"),
		packetsIn:      counter("packets_received_total", "Membership packets received.", "via").WithLabelValues("datagram"),
		packetsDropped: counter("packets_dropped_total", "Packets dropped.", "reason"),
		connections:    counter("connections_total", "Connections established.", "direction"),
		closed:         counter("connections_closed_total", "Connections that ended, by the reason given by either side.", "reason"),
		refused:        counter("connections_refused_total", "Connections refused after the TLS handshake, by who refused and why.", "by", "reason"),
		unknown:        counter("unknown_total", "Things of peers that were not understood and skipped.", "what"),
		asks:           counter("asks_total", "Questions asked, by result.", "result"),
		peers: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "firebreak_mesh_peers", Help: "Known peers by state.",
		}, []string{"state"}),
		unsent: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "firebreak_mesh_packets_unsent_total", Help: "Packets that this host refused to send, by a firewall or without a route.",
		}),
	}
	if reg != nil {
		reg.MustRegister(m.peers, m.unsent)
	}
	return m
}
