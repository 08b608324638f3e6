package bordersim

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
)

// node serves the watches of proxies, and is a gateway for routers.
type node struct {
	*region
	name    string
	has     int // writes of its region
	lag     time.Duration
	watches []*nodeWatch

	troubled, down, unready, isolated bool
}

// reader is the client of a nodeWatch. has is how many writes the node had.
type reader interface {
	status(ready bool, has int)
	rows(app string, isList bool, writes []write, has int)
	ended()
}

// nodeWatch is a stream from a node.
type nodeWatch struct {
	*node
	reader reader
	delay  time.Duration
	life   *kernel.Life
	apps   []string
}

func newNode(r *region, name string) *node {
	n := &node{region: r, name: name, lag: ms}
	r.world.every(sec, nil, n.sendStatus)
	return n
}

// pickNode returns a node that runs, and a ready one if there is one. It returns nil if all are down.
func (r *region) pickNode() *node {
	up := slices.DeleteFunc(slices.Clone(r.nodes), func(n *node) bool { return n.down })
	if ready := slices.DeleteFunc(slices.Clone(up), func(n *node) bool { return n.unready }); len(ready) > 0 {
		return pick(r.world, ready...)
	}
	if len(up) == 0 {
		return nil
	}
	return pick(r.world, up...)
}

func (n *node) watch(r reader, delay time.Duration) *nodeWatch {
	s := &nodeWatch{node: n, reader: r, delay: delay, life: &kernel.Life{}}
	n.watches = append(n.watches, s)
	s.sendStatus()
	return s
}

func (n *node) sendStatus() {
	if !n.unready && n.has < len(n.log) && n.world.Now()-n.log[n.has].at >= patience.LostWrite-sec {
		n.misledAt = n.world.Now()
	}
	for _, s := range n.watches {
		s.sendStatus()
	}
}

func (n *node) catchUp() {
	had := n.has
	for !n.isolated && n.has < len(n.log) && n.log[n.has].at+n.lag <= n.world.Now() {
		n.has++
	}
	for _, s := range n.watches {
		for _, app := range s.apps {
			if writes := lastWrites(n.log[had:n.has], app); len(writes) > 0 {
				s.sendRows(app, false, writes)
			}
		}
	}
}

// trouble begins a fault, unless the node has one, and heals it after some time.
func (n *node) trouble(d time.Duration, what string, begin func()) {
	if n.troubled {
		return
	}
	n.world.tracef("FAULT %s %s for %v", n.name, what, d)
	n.troubled = true
	begin()
	n.world.After(d, nil, func() {
		n.lag = ms
		n.isolated = false
		n.catchUp()
		n.troubled = false
		n.down = false
		n.unready = false
		n.sendStatus()
		n.world.After(ms, nil, n.catchUp)
	})
}

// fallBehind lets the node lag, and still call itself ready.
func (n *node) fallBehind(d time.Duration) {
	n.trouble(d, "lags", func() { n.lag = d })
}

// isolate cuts the node off from its region. It notices that after a while.
func (n *node) isolate(d time.Duration) {
	n.trouble(d, "is isolated", func() {
		n.isolated = true
		n.world.After(min(d/2, 2*sec), nil, func() { n.unready = true })
	})
}

// restart stops the node. It returns unready, with its rows or with an empty disk.
func (n *node) restart(d time.Duration) {
	n.trouble(d, "restarts", func() {
		n.down = true
		n.unready = true
		n.isolated = true
		n.has = pick(n.world, 0, n.has, n.has)
		for _, s := range n.watches {
			s.send(s.reader.ended)
		}
		n.watches = nil
		n.world.After(d/3, nil, func() { n.down = false })
	})
}

func (s *nodeWatch) send(do func()) { s.world.After(s.delay, s.life, do) }

func (s *nodeWatch) sendStatus() {
	ready, has := !s.unready, s.has
	s.send(func() { s.reader.status(ready, has) })
}

func (s *nodeWatch) sendRows(app string, isList bool, writes []write) {
	has := s.has
	s.send(func() { s.reader.rows(app, isList, writes, has) })
}

// add begins to watch an app. The reader gets the ends in its list too, and does not pass them on.
func (s *nodeWatch) add(app string) {
	if slices.Contains(s.watches, s) {
		s.remove(app)
		s.apps = append(s.apps, app)
		s.sendRows(app, true, lastWrites(s.log[:s.has], app))
	}
}

func (s *nodeWatch) remove(app string) {
	s.apps = slices.DeleteFunc(s.apps, func(other string) bool { return other == app })
}

// close may be called with nil.
func (s *nodeWatch) close() {
	if s != nil {
		s.life.End()
		s.node.watches = slices.DeleteFunc(s.watches, func(other *nodeWatch) bool { return other == s })
	}
}
