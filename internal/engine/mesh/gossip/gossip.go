package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	quicgo "github.com/quic-go/quic-go"
	"golang.org/x/time/rate"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/network"
)

// Mesh implements [mesh.Mesh]. Safe for concurrent use.
type Mesh struct {
	// Set by Listen, then constant.
	port       *port
	self       *localNode
	peers      *peerTable
	sender     *sender
	receiver   *receiver
	members    memberlist.NodeAwareTransport
	connector  *connector
	maintainer *maintainer
	rejoiner   *rejoiner
	refusals   *refusals
	mismatches *mismatches
	log        *slog.Logger
	metrics    *metrics

	ran atomic.Bool    // Run or Close was called
	wg  sync.WaitGroup // goroutines that Run waits for
}

// Listen opens the UDP port. Run accepts connections.
func Listen(cfg Config) (*Mesh, error) {
	t := tuningOf(cfg.Cluster)
	t.probeInterval = cmp.Or(cfg.ProbeInterval, t.probeInterval)
	return listen(cfg, t)
}

func listen(cfg Config, t tuning) (*Mesh, error) {
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("mesh config: %w", err)
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	socket := cfg.Conn
	if socket == nil {
		addr, err := net.ResolveUDPAddr("udp", cfg.Bind)
		if err != nil {
			return nil, fmt.Errorf("mesh: bind %q: %w", cfg.Bind, err)
		}
		if socket, err = net.ListenUDP("udp", addr); err != nil {
			return nil, fmt.Errorf("mesh: open UDP port %s: %w", cfg.Bind, err)
		}
	}
	advertised, err := cfg.advertised(socket.LocalAddr())
	if err != nil {
		return nil, errors.Join(fmt.Errorf("mesh: %w", err), socket.Close())
	}
	m := newMesh(cfg, t, socket, advertised)
	if m.port.listener, err = m.port.quic.Listen(cfg.Identity.Server(m.connector.checkIdentity, alpn), m.connector.quicConfig()); err != nil {
		return nil, errors.Join(fmt.Errorf("mesh: listen: %w", err), m.port.quic.Close(), socket.Close())
	}
	if receive, send := m.port.buffers(); receive > 0 {
		m.log.Info("UDP port is open", "address", m.Addr(), "receive_buffer", receive, "send_buffer", send)
	}
	return m, nil
}

// newMesh makes the parts of a Mesh, each after those that it uses.
func newMesh(cfg Config, t tuning, socket net.PacketConn, advertised netip.AddrPort) *Mesh {
	m := &Mesh{log: cfg.Logger, metrics: newMetrics(cfg.Metrics)}
	problems := &problemLog{}
	saved := loadPeers(cfg.PeersFile, m.log, problems)
	m.self = newLocalNode(cluster{cfg.Fleet, cfg.Cluster, cfg.Generation}, nodeInfo{
		node: cfg.Node, incarnation: incarnation{cfg.Boot, cfg.Bits},
		locality: cfg.Locality, gateway: cfg.Gateway, address: advertised, protocol: protocolMax,
	})
	m.peers = newPeerTable(cfg.Node, t)
	m.mismatches = &mismatches{versions: make(map[record.Node]time.Time)}
	m.refusals = &refusals{
		log: m.log, problems: problems, limit: rate.NewLimiter(5, 50),
		self: cfg.Node, grace: t.duplicateGrace, taken: make(chan error, 1),
	}
	inbox := newMemberInbox(m.metrics)
	m.receiver = &receiver{self: m.self, peers: m.peers, members: inbox, log: m.log, metrics: m.metrics, wg: &m.wg}
	shared := shareSocket(socket, m.receiver.receivePacket, m.metrics.unsent, m.log)
	m.sender = &sender{socket: shared, metrics: m.metrics}
	m.members = &transport{peers: m.peers, sender: m.sender, inbox: inbox, metrics: m.metrics}
	if cfg.WrapMembers != nil {
		m.members = cfg.WrapMembers(m.members)
	}

	// At a higher rate of handshakes, a peer must first prove that it receives packets at
	// its address.
	handshakes := rate.NewLimiter(100, 200)
	_ = os.Setenv("QUIC_GO_DISABLE_RECEIVE_BUFFER_WARNING", "true") // the library would print to stderr; cannot fail for this name
	m.port = &port{socket: socket, quic: &quicgo.Transport{
		Conn:                shared,
		VerifySourceAddress: func(net.Addr) bool { return !handshakes.Allow() },
		ConnContext:         m.refusals.watchHandshake,
		StatelessResetKey:   saved.resetKey(),
	}}
	m.connector = &connector{
		identity: cfg.Identity, denied: cfg.Denied, version: cfg.Version, tuning: t, self: m.self, quic: m.port.quic,
		peers: m.peers, sender: m.sender, receiver: m.receiver,
		refusals: m.refusals, mismatches: m.mismatches, log: m.log, metrics: m.metrics, wg: &m.wg,
	}
	m.maintainer = &maintainer{
		tuning: t, peers: m.peers, connector: m.connector, saved: saved, evicted: cfg.Evicted,
		log: m.log, problems: problems, metrics: m.metrics,
	}
	m.rejoiner = &rejoiner{
		seeds: seedsOf(cfg, advertised), known: saved.addresses(cfg.Node), own: make(map[netip.AddrPort]bool),
		tuning: t, peers: m.peers, connector: m.connector, log: m.log, problems: problems,
		expected: network.Without(cfg.Seeds, advertised.String()),
	}
	return m
}

// Addr returns the address that peers dial.
func (m *Mesh) Addr() string { return m.self.info.Load().address.String() }

// Peers returns the known peers, sorted by name.
func (m *Mesh) Peers() []mesh.Peer { return m.peers.all() }

// Drop closes the connection to a peer that violated the protocol. The peer may reconnect.
func (m *Mesh) Drop(peer record.Node, why string) {
	if l := m.peers.linkOf(peer); l != nil {
		l.close(closeMalformed, why)
	}
}

// Close closes the port of a Mesh whose Run was never called.
func (m *Mesh) Close() error {
	if m.ran.Swap(true) {
		return nil
	}
	return m.port.close()
}

// Leave sets the state that the end of Run announces: mesh.Restarting or mesh.Draining.
func (m *Mesh) Leave(as mesh.State) {
	if as == mesh.Restarting || as == mesh.Draining {
		m.self.leaveAs.Store(int32(as))
	}
}

// SetIncarnation changes the incarnation that this node announces to its peers.
func (m *Mesh) SetIncarnation(boot, bits uint64) {
	m.self.update(func(i *nodeInfo) { i.incarnation = incarnation{boot, bits} })
}

// SetGateway announces to the peers that this node is a gateway, with the host:port of its gRPC.
// An empty address announces that it is none.
func (m *Mesh) SetGateway(address string) {
	m.self.update(func(i *nodeInfo) { i.gateway = address })
}

// Run implements [mesh.Mesh]. It returns an error if the port fails, or a
// *DuplicateNameError if another live node has this node's name.
func (m *Mesh) Run(ctx context.Context, h mesh.Handler) error {
	if m.ran.Swap(true) {
		return errors.New("mesh: Run or Close was already called")
	}
	now := time.Now()
	m.receiver.handler, m.refusals.started, m.rejoiner.started = h, now, now
	// The goroutines must run until the node has announced that it leaves.
	serving, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	failed := make(chan error, 1)
	m.wg.Go(func() {
		if err := m.connector.accept(serving, m.port.listener); err != nil {
			failed <- err
		}
	})
	m.wg.Go(func() { notifyChanges(serving, m.peers, h) })
	ml, err := startMembers(m.members, m.self, m.peers, m.log, &m.wg)
	var dialers sync.WaitGroup
	if err == nil {
		m.rejoiner.members = ml
		dialers.Go(func() { m.maintainer.run(serving) })
		dialers.Go(func() { m.rejoiner.run(serving) })
		m.wg.Go(func() { m.announceSelf(serving, ml) })
		select {
		case <-ctx.Done():
		case err = <-failed:
		case err = <-m.refusals.taken:
		}
		m.announceLeaving(ml)
	}
	stop()
	for _, l := range m.peers.stop() {
		l.close(closeLeaving, m.self.leaveReason())
	}
	dialers.Wait() // they need the port to close the connections that are no links yet
	err = errors.Join(err, m.port.close())
	m.wg.Wait()
	return err
}

// announceLeaving tells all peers with which state this node leaves, directly and through
// memberlist. It takes at most a second.
func (m *Mesh) announceLeaving(ml *memberlist.Memberlist) {
	const wait = 300 * time.Millisecond
	m.self.leaving.Store(true)
	for _, l := range m.peers.links() {
		l.sendControl(controlLeaving, []byte{byte(m.self.leaveAs.Load())})
	}
	for _, err := range []error{ml.UpdateNode(wait), ml.Leave(wait), ml.Shutdown()} {
		if err != nil {
			m.log.Debug("cannot announce that this node is leaving", "err", err) // peers will notice anyway
		}
	}
}

// announceSelf sends this node's data to all peers whenever it changes.
func (m *Mesh) announceSelf(ctx context.Context, ml *memberlist.Memberlist) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.self.changed:
		}
		for _, l := range m.peers.links() {
			l.sendControl(controlHello, m.self.hello())
		}
		if err := ml.UpdateNode(time.Second); err != nil {
			m.log.Debug("cannot announce this node's changed metadata yet", "err", err) // gossip repeats it
		}
	}
}

var _ mesh.Mesh = (*Mesh)(nil)
