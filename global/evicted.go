package global

import (
	"slices"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// gatewaySet knows which gateways of a region have a session, and which were evicted. An evicted
// gateway that is cut off from its region does not know of its eviction. So each token names the
// connected gateways, and the others answer which of them were evicted. The set is kept in memory
// only: after a restart, the first tokens fill it again. Safe for concurrent use.
type gatewaySet struct {
	mu        sync.Mutex
	connected []*session              // at most maxSessions
	evicted   map[fleet.Worker]uint64 // the boot that was evicted last
}

// connect adds a session, and reports whether there was room for it.
func (s *gatewaySet) connect(g *session) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.connected) == maxSessions {
		return false
	}
	s.connected = append(s.connected, g)
	return true
}

func (s *gatewaySet) disconnect(g *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.connected = slices.DeleteFunc(s.connected, func(other *session) bool { return other == g })
}

// sessions returns the open sessions.
func (s *gatewaySet) sessions() []*session {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.connected)
}

// others returns the connected gateways except one.
func (s *gatewaySet) others(except fleet.Worker) (out []*globalv1.GatewayStart) {
	for _, g := range s.sessions() {
		if g.reporter != except && g.boot > 0 {
			out = append(out, &globalv1.GatewayStart{Node: string(g.reporter), Boot: g.boot})
		}
	}
	return out
}

// evict marks starts as evicted. It ignores those without a session, so a gateway can neither
// grow the set nor lock out the future starts of another.
func (s *gatewaySet) evict(starts []*globalv1.GatewayStart) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.evicted == nil {
		s.evicted = map[fleet.Worker]uint64{}
	}
	for _, m := range starts {
		node := fleet.Worker(m.GetNode())
		if slices.ContainsFunc(s.connected, func(g *session) bool { return g.reporter == node && g.boot == m.GetBoot() }) {
			s.evicted[node] = m.GetBoot()
		}
	}
}

// isEvicted reports whether exactly this start was evicted. A lower boot may be a later start: a
// node with an empty disk takes its boot from the clock, which may have been set back.
func (s *gatewaySet) isEvicted(g *session) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return g.boot > 0 && g.boot == s.evicted[g.reporter]
}

// checkNotEvicted returns the error that ends the session of an evicted gateway.
func (s *session) checkNotEvicted() error {
	if !s.shard.gateways.isEvicted(s) {
		return nil
	}
	return status.Errorf(codes.FailedPrecondition, "node %s was evicted from region %s and has not reached its peers since: if it should rejoin, check its UDP port; otherwise stop it", s.reporter, s.shard.region)
}
