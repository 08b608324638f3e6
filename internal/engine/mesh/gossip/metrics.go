package gossip

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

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
	f := promauto.With(reg)
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return f.NewCounterVec(prometheus.CounterOpts{Name: "firebreak_mesh_" + name, Help: help}, labels)
	}
	traffics := func(frames, bytes *prometheus.CounterVec) map[mesh.Class]traffic {
		out := map[mesh.Class]traffic{}
		for _, c := range []mesh.Class{mesh.Push, mesh.Sync} {
			out[c] = traffic{frames.WithLabelValues(c.String()), bytes.WithLabelValues(c.String())}
		}
		return out
	}
	return &metrics{
		sent: traffics(counter("frames_sent_total", "Frames (replication messages) sent to peers, by class.", "class"),
			counter("bytes_sent_total", "Bytes of frames (replication messages) sent to peers, by class.", "class")),
		received: traffics(counter("frames_received_total", "Frames (replication messages) received from peers, by class.", "class"),
			counter("bytes_received_total", "Bytes of frames (replication messages) received from peers, by class.", "class")),
		dropped:        counter("frames_dropped_total", "Frames (replication messages) not sent because the queue was full or there was no connection, by class and reason.", "class", "reason"),
		packetsIn:      counter("packets_received_total", "Membership (gossip) packets received from peers.", "via").WithLabelValues("datagram"),
		packetsDropped: counter("packets_dropped_total", "Packets of any kind from or to peers that this node dropped, by reason.", "reason"),
		connections:    counter("connections_total", "Connections established with peers, by direction: dialed or accepted.", "direction"),
		closed:         counter("connections_closed_total", "Peer connections that closed, by the reason given by either side.", "reason"),
		refused:        counter("connections_refused_total", "Connections refused after the TLS handshake, by who refused and why.", "by", "reason"),
		unknown:        counter("unknown_total", "Messages from peers that were skipped because this node does not understand them, such as those of a later release, by kind.", "what"),
		asks:           counter("asks_total", "Requests sent to peers, by result: ok or failed.", "result"),
		peers: f.NewGaugeVec(prometheus.GaugeOpts{
			Name: "firebreak_mesh_peers", Help: "Other nodes of this cluster that this node knows, by state.",
		}, []string{"state"}),
		unsent: f.NewCounter(prometheus.CounterOpts{
			Name: "firebreak_mesh_packets_unsent_total", Help: "Packets that this host refused to send, for example because of a firewall or a missing route.",
		}),
	}
}
