package quic

import (
	"context"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/backoff"
)

const (
	// Between two dials a node waits the time of one handshake for every peersPerHandshake peers,
	// because they may all be dialing too.
	peersPerHandshake = 10
	// While the last dial is in progress, a handshake is assumed to take at least this long.
	openHandshake = 250 * time.Millisecond
)

// dialPace spaces dials by the time that recent handshakes took. If this node or its peers are
// overloaded, handshakes take long, so fewer start, and those finish before their timeout. Only
// handshakes that succeed are measured: a dead peer would otherwise stop the dials of others.
type dialPace struct {
	took time.Duration // moving average; zero before the first handshake
	last time.Time     // when the last dial started
	open bool          // no handshake has succeeded since then
}

func (p *dialPace) start(now time.Time) { p.last, p.open = now, true }

// recordHandshake records how long a dial took that brought a link.
func (t *peerTable) recordHandshake(took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.pace.took > 0 {
		took = (t.pace.took + took) / 2
	}
	t.pace.took, t.pace.open = took, false
}

// nextDial returns when the next dial may start. The caller holds mu.
func (t *peerTable) nextDial() time.Time {
	took := t.pace.took
	if t.pace.open {
		took = max(took, openHandshake)
	}
	return t.pace.last.Add(min(took*time.Duration(len(t.peers))/peersPerHandshake, handshakeTime))
}

// untilNextDial returns how long the pace holds back the next dial; zero or less if it does not.
func (t *peerTable) untilNextDial() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Until(t.nextDial())
}

// awaitDial waits until a dial may start, and counts it.
func (t *peerTable) awaitDial(ctx context.Context) error {
	if err := backoff.Wait(ctx, t.untilNextDial()); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pace.start(time.Now())
	return nil
}
