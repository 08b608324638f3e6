package gossip

import (
	"sync/atomic"
	"time"
)

const (
	onTime           = 40 * time.Millisecond // a timer that fires later shows that this node lacks CPU time
	peersPerSlowdown = 8                     // the slowdown is at most the number of peers divided by this
	recovery         = 0.8                   // each timer that is on time multiplies the slowdown by this
)

// overload measures whether this node lacks CPU time, by how late its timers fire. An overloaded node
// would miss its peers' answers, call them dead, and dial them again, which overloads it and them more.
// So it does less of the work that can wait: probes, gossip, syncs and new attempts. That work is small in a
// small cluster, which therefore never slows down.
type overload struct {
	exact    float64       // used by observe only
	factor   atomic.Int64  // exact, rounded down
	attempts atomic.Uint64 // calls of allow
}

// observe records how late a timer fired. Only one goroutine may call it.
func (o *overload) observe(late time.Duration, peers int) {
	if late > onTime {
		o.exact = max(2*o.exact, 2, float64(late)/float64(onTime))
	} else {
		o.exact *= recovery
	}
	o.exact = min(o.exact, float64(peers/peersPerSlowdown))
	o.factor.Store(int64(o.exact))
}

// slowdown returns by how many times the work that can wait is slowed; 1 if it is not.
func (o *overload) slowdown() int { return max(1, int(o.factor.Load())) }

// stretch returns a pause or a timeout, multiplied by the slowdown.
func (o *overload) stretch(d time.Duration) time.Duration { return d * time.Duration(o.slowdown()) }

// allow returns true for one call in slowdown.
func (o *overload) allow() bool { return o.attempts.Add(1)%uint64(o.slowdown()) == 0 }

// Slowdown returns by how many times this node slows the work that can wait, because it lacks CPU
// time. It is 1 for a node that keeps up.
func (m *Mesh) Slowdown() int { return m.peers.overload.slowdown() }
