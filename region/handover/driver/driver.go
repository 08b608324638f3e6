//go:build ignore

package region

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/handover"
	"github.com/firebreak-dev/firebreak/region/watch"
)

// runsTag begins a question to a peer: does your worker run these machines? For each
// machine follow the epoch of the asking worker's claim as a varint, the length of the
// id as a varint, and the id. The answer has one byte for each machine, 1 if it runs.
const runsTag byte = 0x06

const (
	handoverInterval   = 500 * time.Millisecond // between two checks of open hand-overs
	maxRunsQuestions   = 1000                   // machines in one question
	repeatStopInterval = 5 * time.Second        // before the daemon is told again to stop the same machine
)

// handovers drives the protocol of package handover: it asks the nodes of winning
// copies, answers such questions, and sends instructions to this worker's daemon.
type handovers struct {
	n                   *Node
	wake                chan struct{}   // capacity 1; requests a check of the open hand-overs
	instructionsChanged watch.Broadcast // fired when the instructions for the daemon may have changed

	mu      sync.Mutex
	core    *handover.Core
	daemons int // number of open instruction streams
}

func newHandovers(n *Node) *handovers {
	return &handovers{n: n, wake: make(chan struct{}, 1), core: handover.New(claim.Location{Region: n.cfg.Region, Worker: n.cfg.Node})}
}

// daemonChanged is called when the daemon connects, disconnects or sends a full list.
func (h *handovers) daemonChanged() {
	h.instructionsChanged.Fire()
	select {
	case h.wake <- struct{}{}:
	default:
	}
}

// withCore updates the core's view of the daemon and calls fn with the core, holding
// h.mu.
func (h *handovers) withCore(fn func(*handover.Core)) {
	listed := h.n.unconfirmed.daemonHasListed()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.core.SetDaemon(listed, h.daemons > 0)
	fn(h.core)
}

// copyState returns the state of this worker's copy of a machine that is not in its
// row.
func (h *handovers) copyState(id fleet.MachineID) (out claim.LocalCopy) {
	h.withCore(func(c *handover.Core) { out = c.CopyState(id) })
	return out
}

// run advances the open hand-overs of this worker's machines until ctx ends.
func (h *handovers) run(ctx context.Context) error {
	select {
	case <-h.n.hub.Ready():
	case <-ctx.Done():
		return nil
	}
	for {
		open, changed := h.n.hub.Handovers()
		var again <-chan time.Time
		if h.advance(ctx, open) {
			again = time.After(handoverInterval)
		}
		select {
		case <-changed:
		case <-h.wake:
		case <-again:
		case <-ctx.Done():
			return nil
		}
	}
}

// advance performs the steps that are possible now. It reports whether hand-overs
// remain open.
func (h *handovers) advance(ctx context.Context, open map[fleet.MachineID]watch.Handover) (more bool) {
	now := time.Since(h.n.started)
	var waiting, ready []handover.Question
	h.withCore(func(c *handover.Core) {
		for _, id := range c.Machines() {
			if _, ok := open[id]; !ok {
				c.SetRows(now, id, h.n.hub.MachineRows(id))
			}
		}
		for id := range open {
			c.SetRows(now, id, h.n.hub.MachineRows(id))
		}
		waiting = c.Unreplicated()
	})
	for _, q := range h.replicatedEverywhere(ctx, waiting) {
		h.withCore(func(c *handover.Core) { c.SetReplicated(q.Own.ID, q.Winner) })
	}
	h.withCore(func(c *handover.Core) { ready = c.ToAsk(time.Since(h.n.started)) })
	of := map[fleet.Worker][]handover.Question{}
	for _, q := range ready {
		of[q.Winner.Location.Worker] = append(of[q.Winner.Location.Worker], q)
	}
	var asks errgroup.Group
	for worker, all := range of {
		for part := range slices.Chunk(all, maxRunsQuestions) {
			asks.Go(func() error {
				h.askWinner(ctx, worker, part)
				return nil
			})
		}
	}
	_ = asks.Wait()
	h.withCore(func(c *handover.Core) { more = len(c.Machines()) > 0 })
	h.instructionsChanged.Fire()
	return more
}

// replicatedEverywhere returns the questions whose winning row has reached all live
// nodes.
func (h *handovers) replicatedEverywhere(ctx context.Context, all []handover.Question) (out []handover.Question) {
	if len(all) == 0 {
		return nil
	}
	at := map[fleet.Worker]record.Position{}
	for _, q := range all {
		at[q.Winner.Location.Worker] = h.n.db.At(record.Node(q.Winner.Location.Worker))
	}
	ask, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	lack := map[fleet.Worker]bool{}
	for _, r := range h.n.runner.Survey(ask, h.n.livePeers()) {
		for worker, p := range at {
			lack[worker] = lack[worker] || r.Err != nil || !r.Have.ReachesPosition(p.Incarnation.Node, p)
		}
	}
	for _, q := range all {
		if !lack[q.Winner.Location.Worker] {
			out = append(out, q)
		}
	}
	return out
}

// askWinner asks the node of the winning worker whether it runs the machines, and
// passes the answers to the core.
func (h *handovers) askWinner(ctx context.Context, worker fleet.Worker, all []handover.Question) {
	question := []byte{runsTag}
	for _, q := range all {
		question = binary.AppendUvarint(question, q.Own.Epoch)
		question = binary.AppendUvarint(question, uint64(len(q.Own.ID)))
		question = append(question, q.Own.ID...)
	}
	limited, cancel := context.WithTimeout(ctx, askTimeout)
	answer, err := h.n.mesh.Ask(limited, record.Node(worker), question)
	cancel()
	for i, q := range all {
		runs := err == nil && i < len(answer) && answer[i] == 1
		take := func(own claim.Row) {
			h.withCore(func(c *handover.Core) { c.Answered(time.Since(h.n.started), own, q.Winner, runs) })
		}
		if !runs {
			take(q.Own)
		} else if ok, err := h.n.ledger.WithOwnRow(ctx, q.Own.ID, take); !ok || err != nil {
			runs = false
			take(q.Own)
		}
	}
}

// answerRuns answers a question with runsTag.
func (h *handovers) answerRuns(ctx context.Context, from record.Node, b []byte) ([]byte, error) {
	var out []byte
	for len(b) > 0 && len(out) < maxRunsQuestions {
		epoch, n := binary.Uvarint(b)
		size, k := binary.Uvarint(b[max(n, 0):])
		if n <= 0 || k <= 0 || size > fleet.MaxMachineID || uint64(len(b)-n-k) < size {
			return nil, errors.New("it names no machine")
		}
		b = b[n+k:]
		id := fleet.MachineID(b[:size])
		b = b[size:]
		own, _, err := h.n.ledger.OwnRow(ctx, id)
		if err != nil {
			return nil, err
		}
		loser := claim.Row{Location: claim.Location{Region: h.n.cfg.Region, Worker: fleet.Worker(from)}, ID: id, State: claim.Started, Epoch: epoch}
		yes := byte(0)
		if own.ConfirmsRunning(loser, h.copyState(id)) {
			yes = 1
		}
		out = append(out, yes)
	}
	return out, nil
}

// Instruct sends instructions to this worker's daemon until ctx ends.
func (n *Node) Instruct(ctx context.Context, send func(*regionv1.InstructionsResponse) error) error {
	return n.handovers.instruct(ctx, send)
}

func (h *handovers) instruct(ctx context.Context, send func(*regionv1.InstructionsResponse) error) error {
	h.addDaemons(1)
	defer h.addDaemons(-1)
	asked := uint64(0)
	said := map[fleet.MachineID]time.Time{}
	for {
		changed := h.instructionsChanged.Wait()
		if n := h.n.unconfirmed.listsRequested(); n != asked {
			asked = n
			if err := send(&regionv1.InstructionsResponse{Instruction: &regionv1.InstructionsResponse_List{List: &regionv1.ListInstruction{}}}); err != nil {
				return err
			}
		}
		stop := h.supersededCopies()
		for id := range said {
			if !slices.ContainsFunc(stop, func(s *regionv1.SupersededInstruction) bool { return s.GetId() == string(id) }) {
				delete(said, id)
			}
		}
		for _, s := range stop {
			id := fleet.MachineID(s.GetId())
			if time.Since(said[id]) < repeatStopInterval {
				continue
			}
			said[id] = time.Now()
			if err := send(&regionv1.InstructionsResponse{Instruction: &regionv1.InstructionsResponse_Superseded{Superseded: s}}); err != nil {
				return err
			}
		}
		var again <-chan time.Time
		if len(stop) > 0 {
			again = time.After(repeatStopInterval)
		}
		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (h *handovers) addDaemons(n int) {
	h.mu.Lock()
	h.daemons += n
	h.mu.Unlock()
	h.daemonChanged()
}

// supersededCopies lists the copies that the daemon must stop.
func (h *handovers) supersededCopies() (out []*regionv1.SupersededInstruction) {
	h.withCore(func(c *handover.Core) {
		for _, by := range c.ToStop() {
			out = append(out, &regionv1.SupersededInstruction{Id: string(by.ID), By: by.Location.String(), Destroyed: by.IsDestroy()})
		}
	})
	self := claim.Location{Region: h.n.cfg.Region, Worker: h.n.cfg.Node}.String()
	for _, id := range h.n.ledger.StopRequired() {
		out = append(out, &regionv1.SupersededInstruction{Id: string(id), By: self, Destroyed: true})
	}
	return out
}
