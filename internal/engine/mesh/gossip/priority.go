package gossip

import (
	"context"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

const (
	yieldAbove = 128 << 10   // bytes queued for a peer; with fewer, its frames never wait
	yieldChunk = 32 << 10    // bytes written between two checks
	maxYield   = time.Second // since a frame was queued; after 2 s the peer would request a sync
	yieldStep  = 5 * time.Millisecond
)

// priority sends a backlog to gateways before other peers. A node's changes apply in order, so a
// failed check reaches the routers only after the large writes before it. On a full uplink, the other
// peers get the end of the backlog no later for that. Safe for concurrent use.
type priority struct {
	gateways atomic.Int32 // how many are being written to
}

// write writes a queued frame to the stream of a link.
func (p *priority) write(ctx context.Context, stream io.Writer, l *link, x queuedFrame) error {
	isGateway := l.info.Load().gateway != ""
	if isGateway {
		p.gateways.Add(1)
		defer p.gateways.Add(-1)
	}
	for chunk := range slices.Chunk(x.frame, yieldChunk) {
		for !isGateway && p.gateways.Load() > 0 && l.queue.size() > yieldAbove && time.Since(x.queued) < maxYield {
			if err := backoff.Wait(ctx, yieldStep); err != nil {
				return err
			}
		}
		if _, err := stream.Write(chunk); err != nil {
			return err
		}
	}
	return nil
}
