//go:build ignore

package region

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/region/clock"
)

const (
	clockTag     byte = 0x03            // first byte of the question for a node's time
	clockTimeout      = 2 * time.Second // limit for the answers
	maxUnixMilli      = 1 << 48         // times at or above this are invalid
)

// newClock returns the monitor that compares this node's clock with those of its peers.
func newClock(n *Node) *clock.Monitor {
	return clock.New(clock.Config{
		Now: n.cfg.Now, Ask: n.askTimes,
		Logger: n.log, Metrics: n.cfg.Registry,
	})
}

// askTimes asks up to `most` random peers for their time, or all if most is 0. It
// returns the readings of those that answered in time.
func (e *engine) askTimes(ctx context.Context, most int) []hlc.Reading {
	if e.control.FreezeEgress() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, clockTimeout)
	defer cancel()
	var (
		mu  sync.Mutex
		out []hlc.Reading
		all sync.WaitGroup
	)
	peers := slices.DeleteFunc(slices.Clone(e.mesh.Peers()), func(p mesh.Peer) bool { return !p.IsAlive() })
	if most > 0 && most < len(peers) {
		rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
		peers = peers[:most]
	}
	for _, p := range peers {
		all.Go(func() {
			if r, err := e.askTime(ctx, p.Node); err == nil {
				mu.Lock()
				out = append(out, r)
				mu.Unlock()
			}
		})
	}
	all.Wait()
	return out
}

func (e *engine) askTime(ctx context.Context, peer record.Node) (hlc.Reading, error) {
	asked := time.Now()
	b, err := e.mesh.Ask(ctx, peer, []byte{clockTag})
	took, arrived := time.Since(asked), e.cfg.Now()
	if err != nil {
		return hlc.Reading{}, err
	}
	theirs, err := readTime(b)
	return hlc.ReadingOf(theirs, arrived, took), err
}

// answerTime answers a question with clockTag.
func (e *engine) answerTime() ([]byte, error) {
	if e.control.FreezeEgress() {
		return nil, errors.New("egress is frozen")
	}
	return binary.BigEndian.AppendUint64(nil, uint64(max(0, e.cfg.Now().UnixMilli()))), nil
}

// readTime decodes an answer of answerTime. It ignores additional bytes, which later
// versions may send.
func readTime(b []byte) (time.Time, error) {
	if len(b) < 8 {
		return time.Time{}, fmt.Errorf("time of %d bytes", len(b))
	}
	ms := binary.BigEndian.Uint64(b)
	if ms >= maxUnixMilli {
		return time.Time{}, errors.New("time out of range")
	}
	return time.UnixMilli(int64(ms)), nil
}
