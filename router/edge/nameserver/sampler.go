package nameserver

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

// sampler chooses the machines of an answer, in a time that does not grow with those that it leaves
// out. It is never modified.
type sampler struct {
	ranks []rank // the best first; none is empty
}

// rank has the machines of one rank.
type rank struct {
	targets  []endpoint.Target // also those that are left out
	classes  []class           // the heaviest first
	machines int
	load     float64 // of all machines
	size     int     // of all machines
	largest  int     // size of one machine
}

// class has the machines of a rank that have the same region and load.
type class struct {
	classKey
	ring []uint64 // sorted; each has a machine's hash, and below that its position in the targets
}

type classKey struct {
	load   float64 // of each machine
	region string
}

// newSampler returns the sampler of targets, each of which has an entry.
func newSampler(targets []endpoint.Target, entries []entry) *sampler {
	s := &sampler{}
	for begin, end := 0, 0; begin < len(targets); begin = end {
		for end < len(targets) && targets[end].Rank == targets[begin].Rank {
			end++
		}
		if r := newRank(targets[begin:end], entries[begin:end]); r.machines > 0 {
			s.ranks = append(s.ranks, r)
		}
	}
	return s
}

func newRank(targets []endpoint.Target, entries []entry) rank {
	r := rank{targets: targets}
	classes := map[classKey]int{}
	var c *class // most machines are in the class of the one before
	for i, e := range entries {
		if e.load == 0 {
			continue
		}
		if key := (classKey{e.load, targets[i].Region}); c == nil || c.classKey != key {
			if _, known := classes[key]; !known {
				classes[key] = len(r.classes)
				r.classes = append(r.classes, class{classKey: key})
			}
			c = &r.classes[classes[key]]
		}
		c.ring = append(c.ring, uint64(e.hash)<<32|uint64(i))
		r.machines++
		r.load += e.load
		r.size += e.size
		r.largest = max(r.largest, e.size)
	}
	for _, c := range r.classes {
		slices.Sort(c.ring)
	}
	slices.SortFunc(r.classes, func(a, b class) int { return cmp.Or(cmp.Compare(b.load, a.load), cmp.Compare(a.region, b.region)) })
	return r
}

// sample appends the whole ranks that fit into room, and a sample of the next one. It reports whether it has
// left machines out.
func (s *sampler) sample(out []endpoint.Target, room int, d draw) (_ []endpoint.Target, cut bool) {
	for i := range s.ranks {
		r := &s.ranks[i]
		if r.size > room {
			return r.sample(out, room/r.largest, d), true
		}
		out = r.sample(out, r.machines, d)
		room -= r.size
	}
	return out, false
}

// sample appends n machines, each with a probability in proportion to its load. Those whose probability would
// reach 1 are in every sample. The others stand for the machines that are left out, so they get equal loads.
// Over many samples, a machine thus has the same share of the load as in the rank (Horvitz and Thompson, "A
// generalization of sampling without replacement from a finite universe").
func (r *rank) sample(out []endpoint.Target, n int, d draw) []endpoint.Target {
	begin := len(out)
	classes := r.classes
	load := r.load // of the classes that are left
	whole := n >= r.machines
	for len(classes) > 0 {
		c := &classes[0]
		if !whole && (c.load*float64(n) < load || len(c.ring) > n) {
			break
		}
		out = r.appendRun(out, c, 0, len(c.ring), c.load)
		n -= len(c.ring)
		load -= c.load * float64(len(c.ring))
		classes = classes[1:]
	}
	if len(classes) == 0 || n == 0 {
		return out
	}
	each := load / float64(n)                    // that one sampled machine stands for
	unit := max(1, classes[len(classes)-1].load) // its Load in the sample
	for i := begin; i < len(out); i++ {
		out[i].Load *= unit / each
	}
	due := d.fraction() // systematic sampling: a class gets its due number of machines, rounded up or down
	for i := range classes {
		c := &classes[i]
		due += c.load * float64(len(c.ring)) / each
		if count := min(int(due), len(c.ring), n); count > 0 {
			out = r.appendRun(out, c, d.start(c.ring), count, unit)
			due -= float64(count)
			n -= count
		}
	}
	return out
}

// appendRun appends some machines that follow each other on the ring of a class, and sets their Load.
func (r *rank) appendRun(out []endpoint.Target, c *class, start, count int, load float64) []endpoint.Target {
	for i := start; i < start+count; i++ {
		out = append(out, r.targets[uint32(c.ring[i%len(c.ring)])])
		out[len(out)-1].Load = load
	}
	return out
}

// draw decides which machines a sample has.
type draw struct {
	bits   uint64
	steady bool // when a machine comes or goes, the same bits still choose nearly the same others
}

// freshDraw chooses other machines each time.
func freshDraw() draw { return draw{bits: rand.Uint64()} }

// steadyDraw chooses the same machines for all datagrams from one address, also after a restart of the edge,
// because HAProxy removes a server that one answer lacks. Other clients ask again over TCP, where each
// connection has a sample of its own. Each edge draws differently, because most proxies ask from loopback.
func (z *zone) steadyDraw(x *exchange) draw {
	addr := x.client.As16()
	return draw{bits: xxh3.HashSeed(addr[:], z.seed+uint64(x.tcpPort)), steady: true}
}

// fraction returns a number above 0 and below 1.
func (d draw) fraction() float64 { return (float64(uint32(d.bits)) + 0.5) / (1 << 32) }

// start returns where on a ring the sample begins.
func (d draw) start(ring []uint64) int {
	if d.steady {
		i, _ := slices.BinarySearch(ring, d.bits>>32<<32)
		return i
	}
	return int(d.bits >> 32 * uint64(len(ring)) >> 32)
}
