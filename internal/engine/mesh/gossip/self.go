package gossip

import (
	"sync/atomic"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

// localNode is this node as its peers see it. Safe for concurrent use.
type localNode struct {
	cluster cluster                  // constant
	info    atomic.Pointer[nodeInfo] // only its incarnation and gateway change
	changed chan struct{}            // of size 1: info has changed
	leaveAs atomic.Int32             // a mesh.State
	leaving atomic.Bool              // this node is announcing that it leaves
}

func newLocalNode(c cluster, info nodeInfo) *localNode {
	n := &localNode{cluster: c, changed: make(chan struct{}, 1)}
	n.info.Store(&info)
	n.leaveAs.Store(int32(mesh.Restarting))
	return n
}

// hello returns the first message on a connection.
func (n *localNode) hello() []byte { return encodeHello(n.cluster, *n.info.Load()) }

// state returns the state that memberlist announces.
func (n *localNode) state() mesh.State {
	if n.leaving.Load() {
		return mesh.State(n.leaveAs.Load())
	}
	return mesh.Alive
}

// Reasons with which a leaving node closes its connections. They repeat its announcement, which
// the close may overtake.
const (
	reasonRestarting = "this node stops"
	reasonDraining   = "this node drains"
)

func (n *localNode) leaveReason() string {
	if mesh.State(n.leaveAs.Load()) == mesh.Draining {
		return reasonDraining
	}
	return reasonRestarting
}

// update changes the node's data, and has it announced. change may be called more than once.
func (n *localNode) update(change func(*nodeInfo)) {
	for {
		old := n.info.Load()
		info := *old
		change(&info)
		if n.info.CompareAndSwap(old, &info) {
			wakeup.Send(n.changed)
			return
		}
	}
}
