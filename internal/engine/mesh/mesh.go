// Package mesh defines how a node communicates with the other nodes of its cluster: it
// sends frames, asks questions and learns which nodes are alive. Package gossip implements it
// with one UDP port, QUIC with mutual TLS, and memberlist over the same connections.
//
// Each received frame comes with the peer's name as its certificate proved it. Sending
// never blocks. Frames can be lost or arrive in another order. A question returns an answer
// or an error.
package mesh

import (
	"context"
	"errors"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Errors of Send.
var (
	ErrNoPeer = errors.New("no connection to that peer")
	ErrFull   = errors.New("the send queue for that peer is full")
)

// MaxFrame is the greatest size of a frame in bytes.
const MaxFrame = 2 << 20

// Class is the purpose of a frame.
type Class uint8

// The classes.
const (
	Push Class = 1
	Sync Class = 2
)

// String returns the class's name in metrics.
func (c Class) String() string {
	switch c {
	case Push:
		return "push"
	case Sync:
		return "sync"
	}
	return "unknown"
}

// Flow is the class of a frame and the shard that it belongs to. A region has a single shard
// with an empty name. The global cluster has one shard per region, which carries that
// region's records.
type Flow struct {
	Shard string
	Class Class
}

// Peer is another node of the cluster.
type Peer struct {
	Node     record.Node
	Boot     uint64
	Bits     uint64
	Locality string
	Address  string // host:port of its UDP port
	Gateway  string // host:port of its gRPC; empty if it is no gateway
	State    State

	// Protocol is the newest protocol that the peer named at its last connection, or zero if
	// there was none. Send a frame or question of a later protocol only to peers that name it.
	Protocol uint32
	// Version is that of the peer's program, as of its last connection. Only Peers sets it.
	Version string
}

// State is a peer's state in the membership.
type State uint8

// The states. They describe the node, not its host: in none of them are the host's machines
// removed.
const (
	Alive      State = 1 // it answers
	Suspected  State = 2 // it did not answer a probe; it still counts as alive
	Dead       State = 3 // it did not answer for the whole suspicion time
	Restarting State = 4 // it announced that it restarts
	Draining   State = 5 // it announced that its host is being drained
)

// Name returns the word that status shows for the state.
func (s State) Name() string {
	switch s {
	case Alive:
		return "alive"
	case Suspected:
		return "suspected"
	case Dead:
		return "dead"
	case Restarting:
		return "restarting"
	case Draining:
		return "draining"
	}
	return "unknown"
}

// IsAlive reports whether membership considers the peer alive.
func (p Peer) IsAlive() bool { return p.State == Alive || p.State == Suspected }

// Handler receives messages from peers. Its methods are called concurrently.
type Handler interface {
	// Frame is called with each received frame, after PeerChanged was called for its
	// sender. The handler may keep the slice. Frame must not block, since that would delay
	// everything that this node receives.
	Frame(from Peer, flow Flow, frame []byte)
	// PeerChanged is called when a peer connected, disconnected or changed its state. While
	// connected is false, frames to it fail.
	PeerChanged(p Peer, connected bool)
	// Answer returns the answer to a question that a peer asked with Ask.
	Answer(ctx context.Context, from Peer, question []byte) ([]byte, error)
}

// Mesh is this node's endpoint in the cluster. Safe for concurrent use.
type Mesh interface {
	// Run joins the cluster and serves until ctx ends. Then it leaves and announces the
	// state that was set with Leave; the default is Restarting.
	Run(ctx context.Context, h Handler) error
	// Send queues a frame. The caller must not modify it afterwards. Send never blocks.
	// ErrNoPeer and ErrFull mean that the frame was dropped; it is then counted in the
	// metrics.
	Send(to record.Node, flow Flow, frame []byte) error
	// Ask sends a question of at most MaxFrame bytes and waits for the answer.
	Ask(ctx context.Context, to record.Node, question []byte) ([]byte, error)
	// Peers returns all known peers, including dead ones.
	Peers() []Peer
	// Leave sets the state that the end of Run announces.
	Leave(as State)
}
