package gossip

import (
	"bytes"
	"context"
	"fmt"
	stdlog "log"
	"log/slog"
	"net"
	"strconv"
	"sync"

	"github.com/hashicorp/memberlist"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// startMembers starts memberlist.
func startMembers(t memberlist.Transport, self *localNode, peers *peerTable, log *slog.Logger, wg *sync.WaitGroup) (*memberlist.Memberlist, error) {
	tuning := peers.tuning
	c := memberlist.DefaultLANConfig()
	c.Name = string(peers.self)
	c.Transport = t
	c.EnableCompression = false // would take a third of the CPU, and packets fit without it
	c.UDPBufferSize = 1100      // fits into a packet of 1,200 bytes
	c.ProbeInterval = tuning.probeInterval
	c.ProbeTimeout = tuning.probeInterval / 2
	c.SuspicionMult = tuning.suspicionMult
	c.SuspicionMaxTimeoutMult = tuning.suspicionAlone
	c.IndirectChecks = tuning.indirectProbes
	c.GossipNodes = tuning.fanOut
	c.GossipInterval = tuning.gossipInterval
	c.PushPullInterval = tuning.pushPullInterval
	c.GossipToTheDeadTime = tuning.deadMemory
	c.Delegate = delegate{self}
	c.Events = events{self, peers, wg}
	c.Alive = alive{}
	c.Logger = stdlog.New(memberLog{log}, "", 0)
	ml, err := memberlist.Create(c)
	if err != nil {
		return nil, fmt.Errorf("start membership: %w", err)
	}
	return ml, nil
}

// memberJoin exchanges the whole membership with a connected node.
func memberJoin(ml *memberlist.Memberlist, node record.Node) error {
	_, err := ml.Join([]string{string(node) + "/" + net.JoinHostPort(nominalIP, strconv.Itoa(nominalPort))})
	return err
}

// delegate provides this node's metadata to memberlist.
type delegate struct{ self *localNode }

func (d delegate) NodeMeta(int) []byte { return encodeMeta(d.self.state(), *d.self.info.Load()) }

func (delegate) NotifyMsg([]byte)                {}
func (delegate) GetBroadcasts(int, int) [][]byte { return nil }
func (delegate) LocalState(bool) []byte          { return nil }
func (delegate) MergeRemoteState([]byte, bool)   {}

// alive makes memberlist refuse members with invalid metadata.
type alive struct{}

func (alive) NotifyAlive(n *memberlist.Node) error {
	_, _, err := decodeMeta(n.Name, n.Meta)
	return err
}

// events receives changes from memberlist. Its methods are called with memberlist's lock
// held, so they must not wait.
type events struct {
	self  *localNode
	peers *peerTable
	wg    *sync.WaitGroup // goroutines that close links
}

func (e events) NotifyJoin(n *memberlist.Node)   { e.seen(n) }
func (e events) NotifyUpdate(n *memberlist.Node) { e.seen(n) }
func (e events) NotifyLeave(n *memberlist.Node)  { e.peers.memberDead(record.Node(n.Name)) }

func (e events) seen(n *memberlist.Node) {
	s, about, err := decodeMeta(n.Name, n.Meta)
	if err != nil || about.node == e.peers.self {
		return // NotifyAlive refuses invalid metadata, and this node itself is no peer
	}
	switch l, dead := e.peers.memberAlive(s, about); {
	case dead:
		e.wg.Go(func() {
			l.close(closeBye, "node "+string(l.node)+" has restarted; closing the connection to its old process")
		})
	case l != nil:
		// If the peer has crashed, its new process answers with a stateless reset. That ends the link,
		// so this node dials again. A ping is too short for QUIC to answer it that way.
		l.sendControl(controlHello, e.self.hello())
	}
}

// memberLog passes memberlist's log lines to the logger, with level debug.
type memberLog struct{ log *slog.Logger }

func (w memberLog) Write(line []byte) (int, error) {
	if w.log.Enabled(context.Background(), slog.LevelDebug) {
		w.log.Debug("membership", "line", string(bytes.TrimSpace(line)))
	}
	return len(line), nil
}
