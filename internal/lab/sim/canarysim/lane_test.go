package canarysim

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
)

// outside is the state of the network between the routers and the regions, their proxies included.
type outside struct {
	loss       float64       // share of packets
	queue      time.Duration // in which each packet waits on a full link
	backlog    time.Duration // more, for a watch with other regions' machines
	frozen     bool          // nothing arrives
	cutOffHome bool          // nothing arrives from a gateway
}

// lane is one direction of a TCP connection: a lost packet is sent again, and delays those behind it.
type lane struct{ freeAt time.Duration }

func (l *lane) send(w *world, delay time.Duration, life *kernel.Life, arrive func()) {
	if w.outside.frozen {
		return
	}
	took := delay + w.outside.queue
	for timeout := 200*ms + 2*delay; w.outside.loss > 0 && w.Stream("loss").Float64() < w.outside.loss; timeout *= 2 {
		took += timeout
	}
	l.freeAt = max(l.freeAt, w.Now()+took)
	w.After(l.freeAt-w.Now(), life, arrive)
}
