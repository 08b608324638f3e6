package nameserver

import (
	"net/netip"
	"sync"
	"time"
)

const (
	maxSources        = 10_000 // in one second; further ones share one limit
	maxConnections    = 1024
	maxConnectionsOne = 256 // of one address
)

// source is where a question came from.
type source struct {
	addr netip.Addr
	tcp  bool // TCP has its own limit, because addresses of datagrams can be forged
}

// limits bounds the questions and connections of each address. Safe for concurrent use.
type limits struct {
	rate int // questions of a source in a second

	mu          sync.Mutex // guards the fields below
	second      time.Time  // when questions was cleared
	questions   map[source]int
	connections map[netip.Addr]int
	open        int // connections of all addresses
}

func newLimits(rate int) *limits {
	return &limits{rate: rate, questions: map[source]int{}, connections: map[netip.Addr]int{}}
}

// allow counts a question, and reports whether its source is within the limit.
func (l *limits) allow(from source, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.second) >= time.Second {
		l.second = now
		clear(l.questions)
	}
	if len(l.questions) >= maxSources && l.questions[from] == 0 {
		from.addr = netip.Addr{}
	}
	l.questions[from]++
	return l.questions[from] <= l.rate
}

// connect counts a connection if it is within the limits. Call disconnect at its end.
func (l *limits) connect(from netip.Addr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open >= maxConnections || l.connections[from] >= maxConnectionsOne {
		return false
	}
	l.open++
	l.connections[from]++
	return true
}

func (l *limits) disconnect(from netip.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open--
	if l.connections[from]--; l.connections[from] == 0 {
		delete(l.connections, from)
	}
}
