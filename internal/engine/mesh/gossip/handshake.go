package gossip

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	quicgo "github.com/quic-go/quic-go"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

const (
	handshakeTime     = 10 * time.Second       // for the TLS handshake; long, as repeated handshakes would keep a busy host busy
	helloTime         = 10 * time.Second       // for both hellos, including a ping of the name's current holder
	remoteRefusalWait = 300 * time.Millisecond // so that a foreign server can refuse this node first, and logs its name
	simultaneous      = 3 * time.Second        // two links that are this close in time may have been dialed by both nodes
)

// connector makes links: it dials nodes and accepts their connections, and exchanges the
// hellos. Safe for concurrent use.
type connector struct {
	identity   *identity.Source
	denied     func(record.Node) bool // Config.Denied
	version    string                 // Config.Version
	tuning     tuning
	self       *localNode
	quic       *quicgo.Transport
	peers      *peerTable
	sender     *sender
	receiver   *receiver
	refusals   *refusals
	mismatches *mismatches
	duplicates duplicates
	log        *slog.Logger
	metrics    *metrics
	wg         *sync.WaitGroup // goroutines of links and handshakes
}

// accept accepts connections until ctx ends. It returns an error if the port fails.
func (c *connector) accept(ctx context.Context, listener *quicgo.Listener) error {
	for {
		conn, err := listener.Accept(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("mesh: accept on %s: %w", c.self.info.Load().address, err)
		}
		c.wg.Go(func() { c.handleIncoming(ctx, conn) })
	}
}

// connect dials a node and returns the link to it. That may be a link that already existed.
// running ends when this node stops.
func (c *connector) connect(running context.Context, addr netip.AddrPort) (*link, error) {
	ctx, cancel := context.WithTimeout(running, handshakeTime+helloTime)
	defer cancel()
	began := time.Now()
	conn, err := c.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	// The peer counts this node as alive once it has its hello, which is before there is a link here.
	stop := context.AfterFunc(running, func() { hangUp(conn, closeLeaving, c.self.leaveReason()) })
	defer stop()
	l, err := c.dialerHandshake(ctx, conn)
	if err == nil {
		c.peers.recordHandshake(time.Since(began))
		return l, nil
	}
	err = c.refuse(conn, err, "dial")
	if refused, ok := errors.AsType[*RefusedError](err); ok && refused.Code == closeExtra {
		if l := c.peers.linkAt(addr); l != nil {
			return l, nil
		}
	}
	return nil, err
}

// dial opens the TLS connection. It accepts any certificate of the fleet in the handshake
// and checks the cluster afterwards. So both sides log the other's name if a node dials a
// foreign cluster.
func (c *connector) dial(ctx context.Context, addr netip.AddrPort) (*quicgo.Conn, error) {
	anyone := func(identity.ID) error { return nil }
	conn, err := c.quic.Dial(ctx, net.UDPAddrFromAddrPort(addr), c.identity.Client(anyone, alpn), c.dialConfig())
	if err != nil {
		return nil, fmt.Errorf("dial %v: %w", addr, err)
	}
	id, err := peerIdentity(conn)
	if err == nil {
		err = c.checkIdentity(id)
	}
	if err != nil {
		select {
		case <-conn.Context().Done():
		case <-time.After(remoteRefusalWait):
		}
		hangUp(conn, closeCluster, err.Error())
		return nil, &RefusedError{Address: addr.String(), Code: closeCluster, Reason: fmt.Sprintf("%v: %v", id, err)}
	}
	return conn, nil
}

// checkIdentity returns an error unless the certificate belongs to a node of this cluster
// that is not denied.
func (c *connector) checkIdentity(id identity.ID) error {
	if err := identity.SameCluster(c.self.cluster.fleet, c.self.cluster.name)(id); err != nil {
		return err
	}
	if c.isDenied(record.Node(id.Name)) {
		return fmt.Errorf("node %q is denied by a kill switch on node %q", id.Name, c.peers.self)
	}
	return nil
}

func (c *connector) isDenied(node record.Node) bool { return c.denied != nil && c.denied(node) }

func peerIdentity(conn *quicgo.Conn) (identity.ID, error) {
	certs := conn.ConnectionState().TLS.PeerCertificates
	if len(certs) == 0 {
		return identity.ID{}, errors.New("no certificate")
	}
	return identity.FromCertificate(certs[0])
}

// dialerHandshake exchanges the hellos on a connection that this node dialed.
func (c *connector) dialerHandshake(ctx context.Context, conn *quicgo.Conn) (*link, error) {
	s, err := conn.OpenStreamSync(ctx)
	if err != nil {
		return nil, err
	}
	_ = s.SetDeadline(time.Now().Add(helloTime)) // it never fails
	if _, err := s.Write(append([]byte{kindControl}, c.hello()...)); err != nil {
		return nil, err
	}
	r := bufio.NewReaderSize(s, askBuffer)
	about, err := c.readHello(conn, r)
	if err != nil {
		return nil, err
	}
	_ = s.SetDeadline(time.Time{})
	l, err := newLink(conn, s, r, about, true)
	if err != nil {
		return nil, err
	}
	return l, c.establish(ctx, l, nil)
}

// handleIncoming exchanges the hellos on a connection that a peer dialed, or refuses it.
func (c *connector) handleIncoming(ctx context.Context, conn *quicgo.Conn) {
	ctx, cancel := context.WithTimeout(ctx, helloTime)
	defer cancel()
	s, err := conn.AcceptStream(ctx)
	if err == nil {
		_ = s.SetDeadline(time.Now().Add(helloTime)) // it never fails
		err = c.listenerHandshake(ctx, conn, s)
	}
	if err != nil {
		err = c.refuse(conn, err, "accept")
		c.refusals.report(conn.RemoteAddr().String(), err)
	}
}

func (c *connector) listenerHandshake(ctx context.Context, conn *quicgo.Conn, s *quicgo.Stream) error {
	r := bufio.NewReaderSize(s, askBuffer)
	kind, err := r.ReadByte()
	if err != nil {
		return noEOF(err)
	}
	if kind != kindControl {
		return &RefusedError{Code: closeMalformed, Reason: fmt.Sprintf("the first stream has kind %#x, want the control stream", kind)}
	}
	about, err := c.readHello(conn, r)
	if err != nil {
		return err
	}
	l, err := newLink(conn, s, r, about, false)
	if err != nil {
		return err
	}
	return c.establish(ctx, l, func() error {
		if _, err := s.Write(c.hello()); err != nil {
			return err
		}
		return s.SetDeadline(time.Time{})
	})
}

// hello returns this node's hello as a control frame.
func (c *connector) hello() []byte {
	return appendFrame(nil, append([]byte{controlHello}, c.self.hello()...))
}

// readHello reads the peer's hello and compares its name with the certificate.
func (c *connector) readHello(conn *quicgo.Conn, r *bufio.Reader) (nodeInfo, error) {
	b, err := readFrame(r, maxControl)
	if err != nil {
		return nodeInfo{}, noEOF(err)
	}
	if len(b) == 0 || b[0] != controlHello {
		return nodeInfo{}, &RefusedError{Code: closeMalformed, Reason: "the first frame is not a hello message"}
	}
	about, odd, refused := decodeHello(c.self.cluster, b[1:])
	if refused != nil {
		return nodeInfo{}, refused
	}
	if odd {
		c.metrics.unknown.WithLabelValues("field").Inc()
	}
	id, err := peerIdentity(conn)
	if err != nil {
		return nodeInfo{}, err
	}
	if string(about.node) != id.Name {
		return nodeInfo{}, &RefusedError{Code: closeName, Reason: fmt.Sprintf("the peer calls itself %q, but its certificate names %q", about.node, id.Name)}
	}
	return about, nil
}

// establish makes l the link to its peer. It returns an error if another process has the
// peer's name, or if another link to the peer stays. It calls then just before the link is
// used; then may be nil.
func (c *connector) establish(ctx context.Context, l *link, then func() error) error {
	about := *l.info.Load()
	if err := c.checkNameFree(ctx, l.conn, about); err != nil {
		return err
	}
	if l.conn.Context().Err() != nil {
		return context.Cause(l.conn.Context())
	}
	c.receiver.addLink(l) // before the handler is told about l, so that none of its packets is dropped
	old, err := c.peers.install(l)
	if err != nil {
		c.receiver.removeLink(l)
		return err
	}
	if then != nil {
		if err := then(); err != nil {
			c.remove(l)
			return err
		}
	}
	if old != nil {
		old.close(closeExtra, "another connection of this pair replaced it")
	}
	c.refusals.clear(l.conn.RemoteAddr().String())
	c.mismatches.recordVersion(l.node, false)
	direction := "accepted"
	if l.dialed {
		direction = "dialed"
	}
	c.metrics.connections.WithLabelValues(direction).Inc()
	c.log.Debug("peer connected", "peer", l.node, "address", about.address.String(), "boot", about.incarnation.boot, "direction", direction)
	l.sendControl(controlVersion, []byte(c.version[:min(len(c.version), maxVersion)]))
	c.serve(l)
	return nil
}

// serve starts the goroutines of l. They end with the connection, which is closed when the peer is
// revoked, or its authority is retired.
func (c *connector) serve(l *link) {
	ctx := l.conn.Context()
	c.receiver.serve(ctx, l)
	release := c.identity.Guard(l.conn.ConnectionState().TLS.PeerCertificates, func() {
		go l.close(closeDenied, string(c.peers.self)+" no longer trusts the certificate of "+string(l.node))
	})
	c.wg.Go(func() {
		defer release()
		c.write(ctx, l)
		<-ctx.Done()
		c.remove(l)
	})
}

// write writes the control frames of l until that fails or ctx ends. Most links never carry a large
// frame, so the goroutine that writes those starts only with the first one.
func (c *connector) write(ctx context.Context, l *link) {
	firstFrame := l.queue.ready
	for {
		select {
		case <-ctx.Done():
			return
		case <-firstFrame:
			firstFrame = nil
			wakeup.Send(l.queue.ready)
			c.wg.Go(func() { c.sender.writeFrames(ctx, l) })
		case b := <-l.controlFrames:
			if _, err := l.control.Write(appendFrame(nil, b)); err != nil {
				return
			}
		}
	}
}

// remove removes a link whose connection has ended.
func (c *connector) remove(l *link) {
	cause := context.Cause(l.conn.Context())
	c.metrics.closed.WithLabelValues(closeReason(cause)).Inc()
	c.receiver.removeLink(l)
	if c.peers.remove(l, cause) {
		c.log.Info("peer disconnected", "peer", l.node, "err", cause)
	}
}

// checkNameFree returns an error if another live process has the peer's name. A process
// that is dead or has announced that it leaves does not count.
func (c *connector) checkNameFree(ctx context.Context, conn *quicgo.Conn, about nodeInfo) error {
	self := *c.self.info.Load()
	if about.node == self.node {
		if about.incarnation == self.incarnation {
			return &RefusedError{Code: closeSelf, Reason: "this node connected to itself"}
		}
		return c.duplicates.refuse(self.node, self.address.String(), conn.RemoteAddr().String())
	}
	old := c.peers.linkOf(about.node)
	if old == nil || old.info.Load().incarnation == about.incarnation || old.conn.RemoteAddr().String() == conn.RemoteAddr().String() || c.peers.hasLeft(about.node) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.tuning.holderTimeout)
	defer cancel()
	holder, err := old.ping(ctx)
	if err != nil || holder == about.incarnation {
		return nil
	}
	return c.duplicates.refuse(about.node, old.conn.RemoteAddr().String(), conn.RemoteAddr().String())
}

// refuse closes conn with the code and reason of err. If either side refused the
// connection, it returns a *RefusedError.
func (c *connector) refuse(conn *quicgo.Conn, err error, by string) error {
	addr := conn.RemoteAddr().String()
	refused, ok := errors.AsType[*RefusedError](err)
	if app, is := errors.AsType[*quicgo.ApplicationError](err); is && app.Remote {
		c.metrics.refused.WithLabelValues("peer", codeName(app.ErrorCode)).Inc()
		refused, ok = &RefusedError{Address: addr, Code: app.ErrorCode, Reason: app.ErrorMessage, Remote: true}, true
		if app.ErrorCode == closeGeneration {
			c.mismatches.recordGeneration(generationOfRefuser(app.ErrorMessage), c.self.cluster.generation)
		}
	} else if ok {
		c.metrics.refused.WithLabelValues("self", codeName(refused.Code)).Inc()
		c.mismatches.recordGeneration(refused.generation, c.self.cluster.generation)
		refused.Address = addr
		hangUp(conn, refused.Code, refused.Reason)
	}
	if ok {
		if id, err := peerIdentity(conn); err == nil && refused.Code == closeProtocol {
			c.mismatches.recordVersion(record.Node(id.Name), true)
		}
		return refused
	}
	hangUp(conn, closeMalformed, "timed out waiting for the hello message")
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%s %s: the peer closed the stream before it sent its hello message", by, addr)
	}
	return fmt.Errorf("%s %s: %w", by, addr, err)
}

// dialConfig is the configuration for dialing. Only the dialer sends keep-alives: the peer
// acknowledges them, so both sides notice if the other is gone.
func (c *connector) dialConfig() *quicgo.Config {
	config := c.quicConfig()
	config.KeepAlivePeriod = c.tuning.idleTimeout / 2 // leaves time to repeat a lost one
	return config
}

// quicConfig is the configuration for listening. Path MTU discovery is off: if the path's
// MTU shrank later, all large packets would be lost without QUIC noticing.
func (c *connector) quicConfig() *quicgo.Config {
	return &quicgo.Config{
		HandshakeIdleTimeout:           handshakeTime,
		MaxIdleTimeout:                 c.tuning.idleTimeout,
		InitialPacketSize:              1200, // fits a path with an MTU of 1,280 bytes, also with IPv6
		DisablePathMTUDiscovery:        true,
		MaxIncomingStreams:             incomingBidi,
		MaxIncomingUniStreams:          incomingUni,
		InitialStreamReceiveWindow:     streamWindow,
		MaxStreamReceiveWindow:         streamWindow,
		InitialConnectionReceiveWindow: connWindow,
		MaxConnectionReceiveWindow:     connWindow,
	}
}
