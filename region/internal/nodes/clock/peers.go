package clock

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/clock/drift"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/peer"
)

const (
	askTimeout   = 2 * time.Second // limit for the answers
	maxUnixMilli = 1 << 48         // times at or above this are invalid
)

// Peers asks other nodes for their time, and answers them. Set all fields before the first
// call. Safe for concurrent use.
type Peers struct {
	Mesh   peer.Mesh
	Now    func() time.Time // this node's wall clock
	Frozen func() bool      // reports whether an operator has frozen this node's egress
}

// Ask asks up to `most` random peers for their time, or all if most is 0. It
// returns the readings of those that answered in time.
func (p *Peers) Ask(ctx context.Context, most int) []drift.Reading {
	if p.Frozen() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var (
		mu  sync.Mutex
		out []drift.Reading
		all sync.WaitGroup
	)
	peers := peer.Live(p.Mesh)
	if most > 0 && most < len(peers) {
		rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
		peers = peers[:most]
	}
	for _, node := range peers {
		all.Go(func() {
			if r, err := p.askTime(ctx, node); err == nil {
				mu.Lock()
				out = append(out, r)
				mu.Unlock()
			}
		})
	}
	all.Wait()
	return out
}

// Responds reports whether a node answers a question now. Membership lists a node as alive
// for some seconds after it ended.
func (p *Peers) Responds(ctx context.Context, node record.Node) bool {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	_, err := p.askTime(ctx, node)
	return err == nil
}

func (p *Peers) askTime(ctx context.Context, node record.Node) (drift.Reading, error) {
	asked := time.Now()
	b, err := p.Mesh.Ask(ctx, node, []byte{peer.ClockTag})
	took, arrived := time.Since(asked), p.Now()
	if err != nil {
		return drift.Reading{}, err
	}
	theirs, err := readTime(b)
	return drift.ReadingOf(theirs, arrived, took), err
}

// Answer answers a question with peer.ClockTag.
func (p *Peers) Answer(context.Context, record.Node, []byte) ([]byte, error) {
	if p.Frozen() {
		return nil, errors.New("outgoing traffic is frozen by a kill switch in the control file")
	}
	return binary.BigEndian.AppendUint64(nil, uint64(max(0, p.Now().UnixMilli()))), nil
}

// readTime decodes an answer of Answer. It ignores additional bytes, which later
// versions may send.
func readTime(b []byte) (time.Time, error) {
	if len(b) < 8 {
		return time.Time{}, fmt.Errorf("the peer's clock reading is too short (%d bytes)", len(b))
	}
	ms := binary.BigEndian.Uint64(b)
	if ms >= maxUnixMilli {
		return time.Time{}, errors.New("the peer's clock reading is out of range")
	}
	return time.UnixMilli(int64(ms)), nil
}
