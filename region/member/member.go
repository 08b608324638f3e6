//go:build ignore

package region

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/beat"
)

// During meetingGrace after its start, a node does not mark workers as suspect whose
// nodes it has not met yet.
const meetingGrace = 5 * time.Second

// members tracks the state of peers and tells the hub which workers' nodes are dead or
// restarting. It writes no row: a worker's machines may run on while its node is down.
type members struct {
	n    *Node
	wake chan struct{}

	mu            sync.Mutex
	everConnected map[record.Node]bool // connected at least once since this node started
	connected     map[record.Node]bool
	states        map[record.Node]observedState
}

// observedState is the state of a peer and the time when this node first saw it in that
// state.
type observedState struct {
	state mesh.State
	since time.Time
}

func newMembers(n *Node) *members {
	return &members{n: n, wake: make(chan struct{}, 1), everConnected: map[record.Node]bool{}, connected: map[record.Node]bool{}, states: map[record.Node]observedState{}}
}

// peerChanged is called by the mesh when a peer connects, disconnects or changes its
// state.
func (m *members) peerChanged(p mesh.Peer, connected bool) {
	if connected {
		m.n.probes.interruptions.connected()
	}
	m.mu.Lock()
	if connected {
		m.everConnected[p.Node], m.connected[p.Node] = true, true
	} else {
		delete(m.connected, p.Node)
	}
	m.mu.Unlock()
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// run updates the suspects after each change, and every second to cover new workers.
func (m *members) run(ctx context.Context) error {
	for {
		m.n.probes.interruptions.tick()
		suspects := m.suspects()
		m.n.hub.SetSuspects(suspects)
		m.n.metrics.suspects.Set(float64(len(suspects)))
		select {
		case <-ctx.Done():
			return nil
		case <-m.wake:
		case <-beat.Next(time.Second):
		}
	}
}

// recordStates stores when each peer entered its current state.
func (m *members) recordStates(peers []mesh.Peer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range peers {
		if was, ok := m.states[p.Node]; !ok || was.state != p.State {
			m.states[p.Node] = observedState{p.State, time.Now()}
		}
	}
}

// stateAge returns how long this node has seen a peer in its current state.
func (m *members) stateAge(p mesh.Peer) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s, ok := m.states[p.Node]; ok && s.state == p.State {
		return time.Since(s.since)
	}
	return 0
}

func (m *members) suspects() map[fleet.Worker]bool {
	states := map[record.Node]mesh.State{}
	peers := m.n.mesh.Peers()
	m.recordStates(peers)
	for _, p := range peers {
		states[p.Node] = p.State
	}
	settled := time.Since(m.n.started) > meetingGrace
	m.mu.Lock()
	defer m.mu.Unlock()
	out := map[fleet.Worker]bool{}
	for _, w := range m.n.hub.Owners() {
		if w == m.n.cfg.Node || !settled && !m.everConnected[record.Node(w)] {
			continue
		}
		switch states[record.Node(w)] {
		case mesh.Alive, mesh.Suspected, mesh.Draining:
		default: // dead, restarting, or unknown to membership
			out[w] = true
		}
	}
	return out
}

// connectedCount returns the number of connected peers.
func (m *members) connectedCount() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.connected)
}

// connectedPeers returns the peers to which frames can be sent.
func (m *members) connectedPeers() map[record.Node]bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.connected)
}
