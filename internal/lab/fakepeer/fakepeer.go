// Package fakepeer plays the other nodes of a large region towards one real node, so that a small
// machine can measure that node.
//
// Each fake peer has its own certificate, UDP socket, mesh and replication runner. So the real node
// gets real handshakes, membership messages, pushes and syncs. Three things make the peers cheap:
//
//   - They do not connect to each other, except to the first, through which they join. Their
//     membership packets travel in memory.
//   - They share one store in memory, so they need not replicate among themselves.
//   - They run no services of a region node. They only imitate its periodic writes and questions.
//
// Each peer picks the target of a probe, digest or question among all nodes, as a real one does. So
// the real node gets its usual share. No peer is a gateway, and none has a disk or a network delay.
package fakepeer

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Config describes the region. All fields are required.
type Config struct {
	Identities []*identity.Source // a node's certificate for each peer, at least one
	Generation gossip.Generation
	Real       record.Node    // name of the real node
	Address    netip.AddrPort // its UDP port, on loopback

	// Machines returns the machines of the peer with this index. Their Worker is set by the peer.
	Machines func(peer int) []table.Machine
}

// Region is a set of fake peers. Safe for concurrent use.
type Region struct {
	// Set by Open, then constant.
	cfg     Config
	rows    *memstore.Store // of all nodes
	packing *replication.Packing
	peers   []*peer
	byName  map[record.Node]*peer

	traffic    trafficCounter
	lastRumour atomic.Int64 // Unix nanoseconds; see memberTransport
	connected  atomic.Int64 // peers that are connected to the real node
	unanswered atomic.Int64 // questions of the real node that the peers do not know
}

// Open opens the sockets of the peers and writes their rows. The caller must call Run, which closes them.
func Open(ctx context.Context, cfg Config) (*Region, error) {
	r := &Region{cfg: cfg, byName: map[record.Node]*peer{}}
	if err := r.open(ctx); err != nil {
		for _, p := range r.peers {
			err = errors.Join(err, p.mesh.Close())
		}
		return nil, fmt.Errorf("open fake peers: %w", err)
	}
	return r, nil
}

func (r *Region) open(ctx context.Context) (err error) {
	if r.packing, err = replication.NewPacking(table.Dictionaries()...); err != nil {
		return err
	}
	if r.rows, err = r.openStore("shared"); err != nil {
		return err
	}
	for i, id := range r.cfg.Identities {
		p, err := r.openPeer(ctx, id, r.cfg.Machines(i))
		if err != nil {
			return err
		}
		r.peers = append(r.peers, p)
		r.byName[p.name] = p
	}
	meetings, ctx := errgroup.WithContext(ctx)
	for _, p := range r.peers {
		meetings.Go(func() error { return p.meetOthers(ctx) })
	}
	return meetings.Wait()
}

// openStore returns a store that writes nothing before its Begin.
func (r *Region) openStore(node record.Node) (*memstore.Store, error) {
	return memstore.Open(memstore.Config{Fleet: r.fleet(), Cluster: r.cluster(), Node: node, Tables: table.All(), Peers: true})
}

func (r *Region) fleet() string { return r.cfg.Identities[0].ID().Fleet }

func (r *Region) cluster() string { return "region/" + r.cfg.Identities[0].ID().Region }

// Run runs the peers until ctx ends.
func (r *Region) Run(ctx context.Context) error {
	r.lastRumour.Store(time.Now().UnixNano())
	var chores sync.WaitGroup
	defer chores.Wait()
	all, ctx := errgroup.WithContext(ctx)
	for _, p := range r.peers {
		all.Go(func() error { return p.mesh.Run(ctx, p) })
		all.Go(func() error { return p.runner.Run(ctx) })
		chores.Go(func() { p.members.forward(ctx) })
		chores.Go(func() { p.imitate(ctx) })
	}
	return all.Wait()
}

// Addresses returns the UDP addresses of the peers.
func (r *Region) Addresses() (out []string) {
	for _, p := range r.peers {
		out = append(out, p.mesh.Addr())
	}
	return out
}

// Settled returns nil if the peers know each other, and have stopped gossiping about it. Gossip misses a
// node now and then, so a peer may lack a tenth of the others.
func (r *Region) Settled() error {
	if time.Since(time.Unix(0, r.lastRumour.Load())) < time.Second {
		return errors.New("the fake peers still gossip")
	}
	for _, p := range r.peers {
		if known := len(p.mesh.Peers()); 10*known < 9*(len(r.peers)-1) {
			return fmt.Errorf("fake peer %s knows only %d others", p.name, known)
		}
	}
	return nil
}

// Connected returns how many peers are connected to the real node.
func (r *Region) Connected() int { return int(r.connected.Load()) }

// Traffic returns what the real node has exchanged with the peers so far.
func (r *Region) Traffic() Traffic { return r.traffic.read() }

// Slowed returns how many peers send less than they should at this moment, because they lack CPU time.
func (r *Region) Slowed() (count int) {
	for _, p := range r.peers {
		if p.mesh.Slowdown() > 1 {
			count++
		}
	}
	return count
}

// Unanswered returns how many questions of the real node were of a kind that the peers do not imitate.
func (r *Region) Unanswered() int { return int(r.unanswered.Load()) }
