package fakepeer

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication/runner"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/region/table"
)

// peer is one fake peer. It is the handler of its mesh, and the sender of its runner.
type peer struct {
	// Set by openPeer, then constant.
	region  *Region
	name    record.Node
	store   *sharedStore
	mesh    *gossip.Mesh
	members *memberTransport
	runner  *runner.Runner

	connected atomic.Bool // to the real node
}

func (r *Region) openPeer(ctx context.Context, id *identity.Source, machines []table.Machine) (_ *peer, err error) {
	p := &peer{region: r, name: record.Node(id.ID().Name)}
	if p.store, err = r.newSharedStore(ctx, p.name); err != nil {
		return nil, err
	}
	if err := p.writeRows(ctx, machines); err != nil {
		return nil, err
	}
	p.runner, err = runner.New(runner.Config{
		Node: p.name, Store: p.store, Mesh: p, Packing: r.packing, Ready: func() bool { return true }, Seed: rand.Int64(),
	})
	if err != nil {
		return nil, err
	}
	return p, p.listen(id)
}

func (p *peer) listen(id *identity.Source) error {
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return err
	}
	r := p.region
	self := p.store.Incarnation()
	cfg := gossip.Config{
		Identity: id, Fleet: r.fleet(), Cluster: r.cluster(), Generation: r.cfg.Generation,
		Node: p.name, Boot: self.Boot, Bits: self.Bits, Locality: id.ID().Region,
		Conn: countingSocket{socket, socket, r.cfg.Address, &r.traffic},
		WrapMembers: func(links memberlist.NodeAwareTransport) memberlist.NodeAwareTransport {
			p.members = &memberTransport{NodeAwareTransport: links, region: r, inbox: make(chan *memberlist.Packet, inboxSize)}
			return p.members
		},
	}
	if len(r.peers) > 0 {
		first := r.peers[0]
		cfg.Seeds = []string{first.mesh.Addr()}
		cfg.Denied = func(n record.Node) bool { return n != r.cfg.Real && n != first.name }
	}
	if p.mesh, err = gossip.Listen(cfg); err != nil {
		_ = socket.Close() // fails if Listen has closed it
	}
	return err
}

// meetOthers lets the runner choose among all peers, and tells it that they have nothing new. Otherwise
// it would sync from each in turn, and from the real node only minutes after that has connected.
func (p *peer) meetOthers(ctx context.Context) (err error) {
	var others []record.Node
	for _, other := range p.region.peers {
		if other != p {
			p.runner.PeerChanged(mesh.Peer{Node: other.name}, true)
			others = append(others, other.name)
		}
	}
	for _, report := range p.runner.Survey(ctx, others) {
		err = errors.Join(err, report.Err)
	}
	return err
}

// Send implements [runner.Sender]. Other fake peers need no frames, because they share the store.
func (p *peer) Send(to record.Node, flow mesh.Flow, frame []byte) error {
	if to != p.region.cfg.Real {
		return nil
	}
	return p.mesh.Send(to, flow, frame)
}

// Ask implements [runner.Sender].
func (p *peer) Ask(ctx context.Context, to record.Node, question []byte) ([]byte, error) {
	if other := p.region.byName[to]; other != nil {
		return other.Answer(ctx, mesh.Peer{Node: p.name}, question)
	}
	return p.mesh.Ask(ctx, to, question)
}

// Frame implements [mesh.Handler].
func (p *peer) Frame(from mesh.Peer, flow mesh.Flow, frame []byte) {
	p.runner.Frame(from, flow.Class, frame)
}

// PeerChanged implements [mesh.Handler].
func (p *peer) PeerChanged(other mesh.Peer, connected bool) {
	if other.Node != p.region.cfg.Real {
		return
	}
	p.runner.PeerChanged(other, connected)
	switch was := p.connected.Swap(connected); {
	case connected && !was:
		p.region.connected.Add(1)
	case was && !connected:
		p.region.connected.Add(-1)
	}
}

// clockTag begins a question for a node's time: see package region/internal/nodes/peer.
const clockTag = 0x03

// Answer implements [mesh.Handler].
func (p *peer) Answer(ctx context.Context, from mesh.Peer, question []byte) ([]byte, error) {
	switch {
	case len(question) > 0 && question[0] == runner.QuestionTag:
		return p.runner.Answer(ctx, from, question)
	case len(question) > 0 && question[0] == clockTag:
		return binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixMilli())), nil
	}
	p.region.unanswered.Add(1)
	return nil, errors.New("a fake peer does not know this question")
}
