// Package member tracks the other nodes of a region. It tells the index which workers'
// nodes are dead or restarting, and lists all members for status. It writes no row: a
// worker's machines may run on while its node is down.
package member

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/region/table"
)

// During meetingGrace after its start, a node takes no worker for dead whose node it has not met yet.
// Such a worker counts as restarting, unless membership says that its node is alive.
const meetingGrace = 5 * time.Second

// An update of the suspects looks at all peers. So the pause between two grows with their number.
// Watches wait for the updates of the first second, so those have meetingPause at most.
const (
	pausePerPeer = 8 * time.Millisecond
	meetingPause = 50 * time.Millisecond
)

// Index is the part of the node's index that a Tracker uses.
type Index interface {
	Owners() []fleet.Worker
	Workers() []table.Worker
	SetSuspects(map[fleet.Worker]evidence.Node)
	SetAlive(map[fleet.Worker]bool)
}

// Config configures a Tracker. All fields except Metrics are required.
type Config struct {
	Self       fleet.Worker
	Started    time.Time // when this node started
	Store      store.Store
	Index      Index
	Peers      func() []mesh.Peer                           // returns the peers that membership knows
	Known      func(context.Context) ([]record.Node, error) // returns those and the nodes known by their rows
	Behind     func() map[record.Node]uint64                // returns how many changesets of each peer this node lacks
	Expired    func(record.Node) bool                       // reports whether a short-lived host has expired
	Retired    func(record.Node) bool                       // reports whether it no longer counts for its region's capacity either
	LockedOut  func(fleet.Worker) bool                      // reports whether a worker's last host is revoked
	Unwritable func() []fleet.Worker                        // returns the workers whose nodes cannot write
	Tick       func()                                       // called by Run at least once a second
	Logger     *slog.Logger
	Metrics    prometheus.Registerer // nil leaves metrics unregistered
}

// Tracker tracks the state of peers. Safe for concurrent use.
type Tracker struct {
	// Set by New, then constant.
	cfg           Config
	suspectsGauge prometheus.Gauge
	wake          chan struct{} // capacity 1; receives after a peer has changed

	mu            sync.Mutex           // taken before the index's lock
	everConnected map[record.Node]bool // connected at least once since this node started
	connected     map[record.Node]bool // a subset of everConnected; has no false values
	states        map[record.Node]observedState
}

// observedState is the state of a peer and the time when this node first saw it in that
// state.
type observedState struct {
	state mesh.State
	since time.Time
}

// nodeState returns what the peer's state means for the machines of its worker.
func (o observedState) nodeState() evidence.Node {
	switch o.state {
	case mesh.Alive, mesh.Suspected, mesh.Draining:
		return evidence.NodeUp
	case mesh.Restarting:
		if time.Since(o.since) <= restartLimit {
			return evidence.NodeRestarting
		}
	}
	return evidence.NodeDown // dead, stopped, or unknown to membership
}

// New returns a tracker. Call Run to start it. It tells the index at once that no other node has been
// met, so that the index hides displaced machines, and vouches for no other worker, from its first answer on.
func New(cfg Config) *Tracker {
	cfg.Index.SetAlive(map[fleet.Worker]bool{cfg.Self: true})
	return &Tracker{
		cfg: cfg,
		suspectsGauge: promauto.With(cfg.Metrics).NewGauge(prometheus.GaugeOpts{
			Name: "firebreak_region_suspect_workers",
			Help: "Workers whose node is dead or restarting. " +
				"Start the node, or run 'firebreak leave' if it will not come back.",
		}),
		wake:          make(chan struct{}, 1),
		everConnected: map[record.Node]bool{},
		connected:     map[record.Node]bool{},
		states:        map[record.Node]observedState{},
	}
}

// PeerChanged is called by the mesh when a peer connects, disconnects or changes its
// state.
func (t *Tracker) PeerChanged(p mesh.Peer, connected bool) {
	t.mu.Lock()
	if connected {
		t.everConnected[p.Node], t.connected[p.Node] = true, true
	} else {
		delete(t.connected, p.Node)
	}
	t.mu.Unlock()
	wakeup.Send(t.wake)
}

// Wake has the suspects updated soon. It never blocks.
func (t *Tracker) Wake() { wakeup.Send(t.wake) }

// Run updates the suspects after each change, and every second to cover new workers and restarts
// that take too long.
func (t *Tracker) Run(ctx context.Context) error {
	for changed := true; ; {
		next := time.Now().Add(t.pause())
		t.cfg.Tick()
		if changed {
			t.recordStates(t.cfg.Peers())
		}
		settled := time.Since(t.cfg.Started) > meetingGrace
		suspects := t.suspects(settled)
		expired := t.markExpired(suspects)
		t.cfg.Index.SetAlive(t.alive(settled))
		unwritable := t.markUnwritable(suspects)
		t.cfg.Index.SetSuspects(suspects)
		t.suspectsGauge.Set(float64(len(suspects) - expired - unwritable))
		select {
		case <-ctx.Done():
			return nil
		case <-t.wake:
			changed = true
			_ = backoff.Wait(ctx, time.Until(next)) // the next round notices the end of ctx
		case <-beat.Next(time.Second):
			changed = false
		}
	}
}

// pause returns the shortest time between two updates.
func (t *Tracker) pause() time.Duration {
	longest := time.Second
	if time.Since(t.cfg.Started) < time.Second {
		longest = meetingPause
	}
	return min(longest, time.Duration(len(t.states))*pausePerPeer)
}

// alive returns the argument of Index.SetAlive. settled says that meetingGrace is over.
func (t *Tracker) alive(settled bool) map[fleet.Worker]bool {
	if settled {
		return nil
	}
	out := map[fleet.Worker]bool{t.cfg.Self: true}
	for node, observed := range t.states {
		out[fleet.Worker(node)] = observed.nodeState() == evidence.NodeUp
	}
	return out
}

// recordStates stores when each peer entered its current state, and forgets the peers that the mesh has forgotten.
func (t *Tracker) recordStates(peers []mesh.Peer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	states := make(map[record.Node]observedState, len(peers))
	for _, p := range peers {
		observed, ok := t.states[p.Node]
		if !ok || observed.state != p.State {
			observed = observedState{p.State, time.Now()}
		}
		states[p.Node] = observed
	}
	for node := range t.states {
		if _, stays := states[node]; !stays && !t.connected[node] {
			delete(t.everConnected, node)
		}
	}
	t.states = states
}

// stateAge returns how long this node has seen a peer in its current state.
func (t *Tracker) stateAge(p mesh.Peer) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s, ok := t.states[p.Node]; ok && s.state == p.State {
		return time.Since(s.since)
	}
	return 0
}

// suspects returns the workers whose nodes are not up. During meetingGrace, only those that this node
// has met can be suspect.
func (t *Tracker) suspects(settled bool) map[fleet.Worker]evidence.Node {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := map[fleet.Worker]evidence.Node{}
	for _, w := range t.cfg.Index.Owners() {
		switch state := t.states[record.Node(w)].nodeState(); {
		case w == t.cfg.Self:
		case t.cfg.LockedOut(w) && !t.connected[record.Node(w)]:
			out[w] = evidence.NodeRevoked
		case !settled && !t.everConnected[record.Node(w)]:
		case state != evidence.NodeUp:
			out[w] = state
		}
	}
	return out
}

// markExpired marks the workers whose hosts are retired, and counts those whose hosts have expired. A
// restarting one keeps its state, so that an upgrade moves no traffic.
func (t *Tracker) markExpired(suspects map[fleet.Worker]evidence.Node) (count int) {
	for _, w := range t.cfg.Index.Owners() {
		node := record.Node(w)
		if suspects[w] == evidence.NodeRestarting || !t.cfg.Expired(node) || t.Connected(node) {
			continue
		}
		if t.cfg.Retired(node) {
			suspects[w] = max(suspects[w], evidence.NodeExpired)
		}
		if suspects[w] != evidence.NodeUp {
			count++
		}
	}
	return count
}

// markUnwritable marks the workers whose nodes run and cannot write, and counts them.
func (t *Tracker) markUnwritable(suspects map[fleet.Worker]evidence.Node) (count int) {
	for _, w := range t.cfg.Unwritable() {
		if suspects[w] == evidence.NodeUp {
			suspects[w] = evidence.NodeUnwritable
			count++
		}
	}
	return count
}

// ConnectedCount returns the number of connected peers.
func (t *Tracker) ConnectedCount() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.connected)
}

// Connected reports whether frames can be sent to a peer.
func (t *Tracker) Connected(node record.Node) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.connected[node]
}
