// Package link is the network between the nodes of a fleet. It adds latency, loss and
// cuts, without special privileges. The sender does all of it: it drops a packet or sends it
// later, and sends the bytes of a connection later and in order.
//
// Links has the quality of every link. Each node opens its sockets through a Port, which
// follows these qualities. The Port of a node in another process learns them over a socket
// (Attach and Join).
//
// A cut loses packets and holds the bytes of connections until it is healed,
// as a network that swallows everything does. Loss delays the bytes of a
// connection by a retransmission. The same seed drops the same packets of a
// link, counted from the start of its sender.
package link

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// Node names an end of a link.
type Node string

// Quality is what a link does to what is sent over it, one way.
type Quality struct {
	Delay  time.Duration `json:"delay,omitempty"`
	Jitter time.Duration `json:"jitter,omitempty"` // of packets: up to so much more delay
	Loss   float64       `json:"loss,omitempty"`   // share of packets that are lost, 0..1
	Cut    bool          `json:"cut,omitempty"`    // nothing arrives
}

// and returns what two causes do together.
func (q Quality) and(o Quality) Quality {
	return Quality{Delay: q.Delay + o.Delay, Jitter: q.Jitter + o.Jitter, Loss: 1 - (1-q.Loss)*(1-o.Loss), Cut: q.Cut || o.Cut}
}

// Rule makes some links worse, in both directions unless To is set.
type Rule struct {
	Nodes  []Node
	Across bool   // only links between Nodes and other nodes; otherwise also links among Nodes
	To     []Node // if set, only the links from Nodes to these, one way
	Quality
}

// Holds reports whether the rule is about a link.
func (r Rule) Holds(from, to Node) bool {
	if r.To != nil {
		return slices.Contains(r.Nodes, from) && slices.Contains(r.To, to)
	}
	a, b := slices.Contains(r.Nodes, from), slices.Contains(r.Nodes, to)
	return a != b || a && !r.Across
}

// Config of Links.
type Config struct {
	Seed    uint64
	Quality func(from, to Node) Quality // of a link without rules; nil means perfect ones
}

// Links are all links of a fleet. Safe for concurrent use.
type Links struct {
	// Set by New, then constant.
	cfg Config

	mu      sync.Mutex
	rules   []Rule
	names   map[string]Node     // by host:port of a listener, and by home
	homes   map[Node]netip.Addr // from where each node dials
	ports   map[*Port]bool      // of the nodes in this process
	remotes map[*remote]bool    // of those in others
}

// New makes links.
func New(cfg Config) *Links {
	return &Links{
		cfg: cfg, names: map[string]Node{}, homes: map[Node]netip.Addr{},
		ports: map[*Port]bool{}, remotes: map[*remote]bool{},
	}
}

// Name notes the host:port at which a node listens. Links to addresses without a node are
// perfect.
func (l *Links) Name(addr string, n Node) {
	l.change(func() {
		l.names[addr] = n
		if _, ok := l.homes[n]; !ok {
			home := homeOf(len(l.homes))
			l.homes[n], l.names[home.String()] = home, n
		}
	})
}

// Home returns the address from which a node dials.
func (l *Links) Home(n Node) netip.Addr {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.homes[n]
}

// homeOf returns the loopback address from which the i-th node dials, so that
// the other end of a connection knows whose it is.
func homeOf(i int) netip.Addr {
	i++
	return netip.AddrFrom4([4]byte{127, 32, byte(i >> 8), byte(i)})
}

// Add adds a rule. It returns when every node follows the rule, also in other processes.
func (l *Links) Add(r Rule) { l.change(func() { l.rules = append(l.rules, r) }) }

// Heal removes all rules. It returns when every node has heard of this.
func (l *Links) Heal() { l.change(func() { l.rules = nil }) }

// change makes one change and tells every node. It waits up to two seconds for the answers of
// other processes.
func (l *Links) change(do func()) {
	l.mu.Lock()
	do()
	for p := range l.ports {
		p.routes.set(l.state(p.node))
	}
	told := make(chan struct{}, len(l.remotes))
	waiting := len(l.remotes)
	for r := range l.remotes {
		r.telling.Go(func() { r.tell(); told <- struct{}{} })
	}
	l.mu.Unlock()
	limit := time.NewTimer(answerWithin)
	defer limit.Stop()
	for ; waiting > 0; waiting-- {
		select {
		case <-told:
		case <-limit.C:
			return
		}
	}
}

// state returns the state for a node's port. Called with mu held.
func (l *Links) state(from Node) State {
	s := State{Seed: l.cfg.Seed, Node: from, Names: maps.Clone(l.names), To: map[Node]Quality{}}
	if home, ok := l.homes[from]; ok {
		s.Home = home.String()
	}
	for to := range l.homes {
		q := Quality{}
		if l.cfg.Quality != nil {
			q = l.cfg.Quality(from, to)
		}
		for _, r := range l.rules {
			if r.Holds(from, to) {
				q = q.and(r.Quality)
			}
		}
		if q != (Quality{}) {
			s.To[to] = q
		}
	}
	return s
}
