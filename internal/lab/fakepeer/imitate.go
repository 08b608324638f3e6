package fakepeer

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// imitate does what the services of an idle region node do, until ctx ends. The periods are those of the
// packages lagprobe, readiness and clock in region/internal/nodes.
func (p *peer) imitate(ctx context.Context) {
	peers := len(p.region.peers) // each peer has as many: the others, and the real node
	secondEach := time.Duration(peers) * time.Second
	var tasks sync.WaitGroup
	every := func(period time.Duration, do func(context.Context)) {
		tasks.Go(func() { repeat(ctx, period, do) })
	}
	ask := func(period time.Duration, count int, question func(context.Context)) {
		every(period, func(ctx context.Context) {
			if rand.N(peers) < count && p.connected.Load() { // the real node is among `count` random peers
				question(ctx)
			}
		})
	}
	every(max(time.Minute, 2*secondEach), func(ctx context.Context) {
		_ = p.writeProbe(ctx) // fails only when ctx has ended
	})
	ask(10*time.Second, 1, p.askReceived)
	ask(max(time.Minute, secondEach), fullRound(peers), p.askReceived)
	ask(time.Minute, 3, p.askTime)
	tasks.Wait()
}

// fullRound returns how many peers a node asks to confirm that it is caught up: batches of 16, until it
// has a majority.
func fullRound(peers int) int {
	const batch = 16
	majority := (peers + 1) / 2
	return min(peers, (majority+batch-1)/batch*batch)
}

// repeat calls do once in each period, from a random moment on.
func repeat(ctx context.Context, period time.Duration, do func(context.Context)) {
	for pause := rand.N(period); backoff.Wait(ctx, pause) == nil; pause = period {
		do(ctx)
	}
}

func (p *peer) askReceived(ctx context.Context) {
	p.runner.Survey(ctx, []record.Node{p.region.cfg.Real})
}

func (p *peer) askTime(ctx context.Context) {
	_, _ = p.mesh.Ask(ctx, p.region.cfg.Real, []byte{clockTag}) // only its cost matters
}
