package replication

import (
	"cmp"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

const (
	gossipEvery = 3 * time.Second        // from one digest that the node sends to the next, on average
	patience    = 2 * time.Second        // time for changesets that a peer has to arrive by themselves
	lateAfter   = 100 * time.Millisecond // time for a changeset to arrive after its successor
	retryAfter  = time.Second            // pause after a peer did not answer
	refusedRest = 10 * time.Second       // pause after this node refused what a peer sent
	repairEvery = time.Minute            // from one chance to compare rows to the next, on average; the runner skips most
)

// A sync with one peer mostly brings what the others have too. So of many peers that connect together,
// the node asks freshBurst at once, and then one every freshEvery.
const (
	freshBurst = 8
	freshEvery = 3 * time.Second
)

// Core decides for one node. Times are durations since a moment that the caller chooses.
// Not safe for concurrent use.
type Core struct {
	have   func() record.Received
	random random
	peers  []*peer // connected peers, by name

	gossip time.Duration // when to send the next digest
	lags   record.Node   // a peer that was seen to be behind; it gets the next digest
	repair time.Duration // when to compare rows next
	fresh  time.Duration // when to ask the next fresh peer, at the earliest
	asking bool          // a sync is in progress
	out    Ready
}

// peer is a connected peer.
type peer struct {
	node  record.Node
	fresh bool          // it was not asked since it connected
	rest  time.Duration // it is not asked before
	expected
	late  expected    // changesets that it wrote and that overtook an earlier one
	asked [2]expected // both of these when it was asked last
}

// expected is what a peer has, and when this node should have it too.
type expected struct {
	want record.Received
	due  time.Duration // zero if nothing is expected
}

// Ready says what the node should do now. Each field names a connected peer, or is empty.
type Ready struct {
	Tell   record.Node // send it the digest of what this node has received
	List   record.Node // ask it what it has received, then call Listed
	Sync   record.Node // ask it for all that this node lacks, then call Synced
	Repair record.Node // compare rows with it
}

// New returns the core of a node. Have returns what the node has received. Seed makes the
// choice of peers and the jitter of times repeatable.
func New(have func() record.Received, seed uint64, now time.Duration) *Core {
	c := &Core{have: have, random: random(seed), fresh: now - (freshBurst-1)*freshEvery}
	c.gossip, c.repair = now+c.random.jitter(gossipEvery), now+c.random.jitter(repairEvery)
	return c
}

func (c *Core) peer(n record.Node) *peer {
	i, ok := c.find(n)
	if !ok {
		return nil
	}
	return c.peers[i]
}

func (c *Core) find(n record.Node) (int, bool) {
	return slices.BinarySearchFunc(c.peers, n, func(p *peer, n record.Node) int { return cmp.Compare(p.node, n) })
}

// Connected adds a peer, which can be asked from now on.
func (c *Core) Connected(n record.Node) {
	i, ok := c.find(n)
	if ok {
		c.peers[i] = &peer{node: n, fresh: true}
		return
	}
	c.peers = slices.Insert(c.peers, i, &peer{node: n, fresh: true})
}

// Lost removes a peer, which can no longer be asked.
func (c *Core) Lost(n record.Node) {
	if i, ok := c.find(n); ok {
		c.peers = slices.Delete(c.peers, i, i+1)
	}
}

// Heard handles a digest from a peer. If it differs from this node's, the node asks the peer
// what it has received.
func (c *Core) Heard(n record.Node, digest [16]byte) {
	p := c.peer(n)
	if p == nil || p.due > 0 || c.out.List != "" {
		return
	}
	if c.have().Digest() != digest {
		c.out.List = n
	}
}

// Listed handles what a peer has received. If this node does not have the same within two
// seconds, it asks for it. A peer that was not asked since it connected is asked at once, or not
// at all if it has nothing new. A peer that only lacks changesets gets the next digest.
func (c *Core) Listed(now time.Duration, n record.Node, have record.Received) {
	p := c.peer(n)
	if p == nil || p.due > 0 {
		return
	}
	mine := c.have()
	switch behind := mine.Behind(have); {
	case behind && p.fresh:
		p.expected = expected{have, max(now, 1)}
	case behind:
		p.expected = expected{have, now + patience}
	case have.Behind(mine):
		c.lags = n
	}
	p.fresh = false
}

// Early reports that a changeset arrived although an earlier one of its node is missing.
func (c *Core) Early(now time.Duration, at record.Position) {
	p := c.peer(at.Incarnation.Node)
	if p == nil {
		return
	}
	if p.late.due == 0 {
		p.late.due = now + lateAfter
	}
	p.late.want = record.Received{Nodes: map[record.Node]record.Position{p.node: at}}
}

// Synced reports the end of a sync. If it failed, the node asks another peer.
func (c *Core) Synced(now time.Duration, n record.Node, ok bool) {
	c.asking = false
	p := c.peer(n)
	if p == nil {
		return
	}
	p.rest = now
	if !ok {
		p.rest = now + retryAfter
		return
	}
	for _, l := range p.asked {
		if l.due > 0 && c.have().Behind(l.want) { // the store refused it, as too much of a node is withheld
			p.rest = now + refusedRest
		}
	}
	p.fresh, p.expected, p.late = false, expected{}, expected{}
}

// Tick checks which times have passed. Call it at Wake; it may be called at any other time
// too.
func (c *Core) Tick(now time.Duration) {
	if !c.asking {
		c.ask(now)
	}
	if now >= c.gossip {
		c.gossip = now + c.random.jitter(gossipEvery)
		c.out.Tell = c.any()
		if c.peer(c.lags) != nil {
			c.out.Tell = c.lags
		}
		c.lags = ""
	}
	if now >= c.repair {
		c.repair = now + c.random.jitter(repairEvery)
		c.out.Repair = c.any()
	}
}

func (c *Core) any() record.Node {
	if len(c.peers) == 0 {
		return ""
	}
	return c.peers[c.random.below(len(c.peers))].node
}

// ask begins a sync with a peer that was not asked since it connected, or that has
// changesets which did not arrive in time.
func (c *Core) ask(now time.Duration) {
	if len(c.peers) == 0 {
		return
	}
	first := c.random.below(len(c.peers))
	for i := range c.peers {
		p := c.peers[(first+i)%len(c.peers)]
		for _, l := range []*expected{&p.expected, &p.late} {
			if l.due > 0 && now >= l.due && !c.have().Behind(l.want) {
				*l = expected{}
			}
		}
		lacks := p.due > 0 && now >= p.due || p.late.due > 0 && now >= p.late.due
		if (lacks || p.fresh && now >= c.fresh) && now >= p.rest {
			if !lacks {
				c.fresh = max(c.fresh, now-(freshBurst-1)*freshEvery) + freshEvery
			}
			c.asking, c.out.Sync, p.asked = true, p.node, [2]expected{p.expected, p.late}
			return
		}
	}
}

// Ready returns what to do. Each task is returned once.
func (c *Core) Ready() Ready {
	out := c.out
	c.out = Ready{}
	return out
}

// Wake returns when to call Tick next.
func (c *Core) Wake() time.Duration {
	at := min(c.gossip, c.repair)
	if c.asking {
		return at
	}
	for _, p := range c.peers {
		if p.fresh {
			at = min(at, max(c.fresh, p.rest))
		}
		for _, l := range []expected{p.expected, p.late} {
			if l.due > 0 {
				at = min(at, max(l.due, p.rest))
			}
		}
	}
	return at
}

// Met returns the connected peers, and whether this node has received everything that they
// are known to have.
func (c *Core) Met() (peers []record.Node, all bool) {
	all = true
	for _, p := range c.peers {
		peers = append(peers, p.node)
		all = all && !p.fresh && (p.due == 0 || !c.have().Behind(p.want))
	}
	return peers, all
}

// Behind returns, for each peer, how many changesets that the peer has this node lacks. An
// incarnation of which it has nothing counts as one.
func (c *Core) Behind() map[record.Node]uint64 {
	out := map[record.Node]uint64{}
	mine := c.have()
	for _, p := range c.peers {
		for n, at := range p.want.Nodes { // in any order
			switch have := mine.At(n); {
			case p.due == 0 || !have.Before(at):
			case have.Incarnation == at.Incarnation:
				out[p.node] += uint64(at.Sequence - have.Sequence)
			default:
				out[p.node]++
			}
		}
	}
	return out
}
