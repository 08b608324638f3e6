package kernel

import (
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
)

// World is clusters of nodes that replicate in virtual time: the cores that ship, over any
// stores, in one goroutine. It does without goroutines what package runner does
// between core, store and mesh. Equal seeds give equal courses.
type World struct {
	*Scheduler
	Net     *Network
	Packing *replication.Packing // of frames; nil sends them as they are
	Page    int                  // bytes of a page, about
	Whole   int                  // bytes of an answer that are applied in one transaction
	Epoch   time.Time            // the wall time at which the world begins
	Full    float64              // share of pushes that find a full queue, and are dropped
	Mutant  memstore.Mutant      // a rule that is left out, to show that tests notice; empty means none
	Traffic map[string]int       // bytes sent, by kind: "push", "digest", "question" or "answer"

	procs []*Process
}

// NewWorld returns a world without processes.
func NewWorld(seed uint64) *World {
	w := NewScheduler(seed)
	return &World{
		Scheduler: w, Net: NewNetwork(w), Page: replication.PageSize, Whole: store.MaxWhole,
		Epoch: time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC), Traffic: map[string]int{},
	}
}

// The classes of flows.
const (
	push = "push"
	ask  = "ask"
)

// Process is one node of a cluster, with one shard or several. As in a real mesh, a silent
// connection is closed after a while, and lost peers are dialed again and again.
type Process struct {
	World   *World
	Cluster string
	Name    record.Node
	Shards  []*Shard

	Generation int           // of the cluster; nodes of different generations refuse each other
	Skew       time.Duration // of its wall clock
	Life       *Life         // nil while it is down

	peers []*Process // of its cluster
	conns []*conn    // by node
}

type conn struct {
	peer   *Process
	life   *Life
	silent time.Duration // since when the link is cut; zero while it works
}

const (
	dialEvery = 500 * time.Millisecond
	idleAfter = 3 * time.Second
)

// Add makes a process that is down.
func (w *World) Add(cluster string, name record.Node, shards ...*Shard) *Process {
	p := &Process{World: w, Cluster: cluster, Name: name, Shards: shards}
	for _, l := range shards {
		l.Process, l.id = p, string(name)+"/"+l.Name
	}
	for _, o := range w.procs {
		if o.Cluster == cluster {
			o.peers, p.peers = append(o.peers, p), append(p.peers, o)
		}
	}
	w.procs = append(w.procs, p)
	return p
}

// Peers lists the other processes of the cluster.
func (p *Process) Peers() []*Process { return p.peers }

// Wall is what the process's clock shows.
func (p *Process) Wall() time.Time { return p.World.Epoch.Add(p.World.Now() + p.Skew) }

// Shard returns the shard of a name.
func (p *Process) Shard(name string) *Shard {
	return p.Shards[slices.IndexFunc(p.Shards, func(l *Shard) bool { return l.Name == name })]
}

// Up reports whether the process runs.
func (p *Process) Up() bool { return p.Life != nil }

// Start starts the process on its disks.
func (p *Process) Start() {
	p.Life, p.conns = &Life{}, nil
	for _, l := range p.Shards {
		l.start()
	}
	p.dial()
}

// End ends the process. How is called with each store, to close it or make it crash.
func (p *Process) End(how func(Store)) {
	p.Life.End()
	p.Life = nil
	for _, l := range p.Shards {
		how(l.Store)
		l.Store, l.asked = nil, nil
	}
}

// Reaches reports whether frames pass between two processes that run.
func (p *Process) Reaches(o *Process) bool {
	return p.Up() && o.Up() && p.World.Net.Passes(string(p.Name), string(o.Name))
}

func (p *Process) find(n record.Node) (int, bool) {
	return slices.BinarySearchFunc(p.conns, n, func(c *conn, n record.Node) int { return strings.Compare(string(c.peer.Name), string(n)) })
}

// Connected reports whether there is a connection to the start of a peer that runs.
func (p *Process) Connected(o *Process) bool {
	i, ok := p.find(o.Name)
	return ok && p.conns[i].life == o.Life
}

// ConnectedToAll reports whether [Process.Connected] holds for every peer.
func (p *Process) ConnectedToAll() bool {
	return len(p.conns) == len(p.peers) && !slices.ContainsFunc(p.conns, func(c *conn) bool { return c.life != c.peer.Life })
}

// dial connects to peers that can be reached, gives up those that cannot, and comes
// again.
func (p *Process) dial() {
	now := p.World.Now()
	for _, o := range p.peers {
		passes := p.Reaches(o) && (p.Generation == o.Generation || p.World.Mutant == MixesGenerations)
		i, ok := p.find(o.Name)
		switch {
		case passes && !(ok && p.conns[i].life == o.Life):
			p.meet(o)
			o.meet(p)
		case !ok:
		case passes:
			p.conns[i].silent = 0
		case p.conns[i].silent == 0:
			p.conns[i].silent = now
		case now >= p.conns[i].silent+idleAfter:
			p.part(o.Name)
		}
	}
	p.World.At(now+dialEvery, p.Life, p.dial)
}

func (p *Process) meet(o *Process) {
	if p.Connected(o) {
		return
	}
	p.part(o.Name)
	i, _ := p.find(o.Name)
	p.conns = slices.Insert(p.conns, i, &conn{peer: o, life: o.Life})
	for _, l := range p.Shards {
		l.met(o.Name)
	}
}

func (p *Process) part(n record.Node) {
	i, ok := p.find(n)
	if !ok {
		return
	}
	p.conns = slices.Delete(p.conns, i, i+1)
	for _, l := range p.Shards {
		l.lost(n)
	}
}
