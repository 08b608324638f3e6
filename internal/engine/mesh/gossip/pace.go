package gossip

import (
	"context"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// Between two dials a node pauses for the time that recent handshakes waited for other work, once for
// every peersPerHandshake peers, because those may all be dialing too.
const (
	peersPerHandshake = 10
	quickHandshake    = 50 * time.Millisecond  // takes no longer if it does not wait
	openHandshake     = 250 * time.Millisecond // is assumed at least while the last dial is in progress
)

// dialPace spaces dials by the time that recent handshakes took. If this node or its peers are
// overloaded, handshakes take long, so fewer start, and those finish before their timeout. Only
// handshakes that succeed are measured: a dead peer would otherwise stop the dials of others.
type dialPace struct {
	took time.Duration // follows shorter handshakes at once, and longer ones by halves
	last time.Time     // when the last dial started
	open bool          // no handshake has succeeded since then
}

func (p *dialPace) start(now time.Time) { p.last, p.open = now, true }

// recordHandshake records how long a dial took that brought a link.
func (t *peerTable) recordHandshake(took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pace.took, t.pace.open = min(took, (t.pace.took+took)/2), false
}

// nextDial returns when the next dial may start. The caller holds mu.
func (t *peerTable) nextDial() time.Time {
	took := t.pace.took
	if t.pace.open {
		took = max(took, openHandshake)
	}
	return t.pace.last.Add(min((took-quickHandshake)*time.Duration(t.running())/peersPerHandshake, handshakeTime))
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
