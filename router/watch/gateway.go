package watch

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// gateway is the state of the stream to a gateway.
type gateway struct {
	connected  bool
	lostReason string // why the last stream failed; empty if none has failed since an app is watched
	lastID     uint64 // of an interest
	requests   follow.Requests

	hasStatus  bool          // on this stream
	status     coverage.Part // the gateway's last status of itself
	positions  follow.Positions
	statusAt   instant.Instant
	readyAt    instant.Instant // of the last status that said that the gateway is ready
	readySince time.Duration   // of the first such status in a row, by the monotonic clock
}

// reset must be called when a stream begins or ends.
func (g *gateway) reset(connected bool, lostReason string) {
	*g = gateway{connected: connected, lostReason: lostReason, lastID: g.lastID, readyAt: g.readyAt}
}

func (g *gateway) isLive() bool { return g.hasStatus && g.status.State == coverage.Live }

func (g *gateway) setStatus(st *regionv1.WatchStatus, now instant.Instant) {
	if !g.isLive() {
		g.readySince = now.Mono
	}
	g.status = coverage.FromProto(st.GetCoverage())
	g.statusAt = now
	g.hasStatus = true
	if g.isLive() {
		g.readyAt = now
	}
	if positions := follow.PositionsOf(st.GetWorkerPositions()); positions != nil {
		g.positions = positions
	}
}

// add gives an interest a new id, and requests it if there is a stream.
func (g *gateway) add(interest *regionv1.WatchInterest) uint64 {
	g.lastID++
	interest.Id = g.lastID
	if g.connected {
		g.requests.Add(interest)
	}
	return g.lastID
}

func (g *gateway) remove(id uint64) {
	if g.connected {
		g.requests.Remove(id)
	}
}
