package readiness

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/peer"
)

// answerCost is the time that a question takes of the processor that all nodes of a crowd share.
const answerCost = time.Millisecond

// crowd is a region whose nodes share one processor. It answers questions in their order, also those
// whose asker has given up.
type crowd struct {
	names    []record.Node
	monitors map[record.Node]*Monitor

	mu        sync.Mutex
	busyUntil time.Time
	questions int
}

// seat is the crowd as one of its nodes sees it.
type seat struct {
	*crowd
	others []record.Node
}

func (s seat) Known(context.Context) ([]record.Node, error) { return s.others, nil }
func (s seat) Gateways() []record.Node                      { return s.others[:1] }
func (s seat) IsLastNode(context.Context) (bool, error)     { return false, nil }

func (s seat) CatchUp(ctx context.Context, nodes []record.Node) (Progress, error) {
	start := s.occupy(time.Duration(len(nodes))*answerCost, len(nodes))
	found, took := Progress{answers: map[record.Node]Answer{}}, time.Until(start)
	for _, n := range nodes {
		if took += answerCost; took <= peer.AskTimeout {
			found.answers[n] = Answer{CaughtUp: true, Fit: s.monitors[n].FitSinceStart()}
		}
	}
	return found, backoff.Wait(ctx, min(took, peer.AskTimeout))
}

// occupy queues work, and returns when the processor starts it.
func (c *crowd) occupy(d time.Duration, questions int) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	start := c.busyUntil
	if now := time.Now(); start.Before(now) {
		start = now
	}
	c.busyUntil, c.questions = start.Add(d), c.questions+questions
	return start
}

func startCrowd(t *testing.T, nodes int) *crowd {
	c := &crowd{monitors: map[record.Node]*Monitor{}}
	for i := range nodes {
		c.names = append(c.names, record.Node(fmt.Sprint("w", i)))
	}
	for i, name := range c.names {
		c.monitors[name] = New(Config{
			Source:        seat{c, slices.Delete(slices.Clone(c.names), i, i+1)},
			Gateway:       i < 2,
			Connected:     func(record.Node) bool { return true },
			Slowdown:      func() int { return 1 },
			Unsettled:     func(context.Context, int) string { return "" },
			SchemaPending: func() error { return nil },
			OnChange:      func() {},
			Logger:        slog.New(slog.DiscardHandler),
		})
	}
	var running sync.WaitGroup
	for _, m := range c.monitors {
		running.Go(func() { _ = m.Run(t.Context()) }) // it returns no error
	}
	t.Cleanup(running.Wait)
	return c
}

func (c *crowd) unready() (n int) {
	for _, m := range c.monitors {
		if !m.IsFit() {
			n++
		}
	}
	return n
}

// If every node asked all others at once, that would be 16 s of work, of which 2 s count.
func TestOverloadedRegionBecomesReadyAndAgainAfterAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const nodes = 128
		c := startCrowd(t, nodes)
		time.Sleep(time.Minute)
		if n := c.unready(); n > 0 {
			t.Fatalf("%d nodes are not ready a minute after the start", n)
		}
		c.occupy(30*time.Second, 0)
		time.Sleep(29 * time.Second)
		if n := c.unready(); n < nodes {
			t.Fatalf("only %d nodes are unready during the stall: the test shows nothing", n)
		}
		time.Sleep(time.Minute)
		if n := c.unready(); n > 0 {
			t.Errorf("%d nodes are not ready a minute after the stall", n)
		}
	})
}
