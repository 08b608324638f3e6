// Package driver runs the protocol of package handover on a node. It asks the nodes of
// winning copies whether they run them, answers such questions, and sends instructions to
// the daemon of this node's worker.
//
// This package is not a supported API: any release may change it.
package driver

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication/runner"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/internal/host/varint"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/handover"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/peer"
	"github.com/firebreak-dev/firebreak/region/watch"
)

const (
	handoverInterval   = 500 * time.Millisecond // between two checks of open hand-overs
	maxRunsQuestions   = 1000                   // machines in one question
	repeatStopInterval = 5 * time.Second        // before the daemon is told again to stop the same machine
)

// Ledger is the part of this worker's ledger that a Driver uses.
type Ledger interface {
	OwnRow(ctx context.Context, id fleet.MachineID) (own claim.Row, ok bool, err error)
	WithOwnRow(ctx context.Context, id fleet.MachineID, fn func(own claim.Row)) (bool, error)
	StopRequired() []fleet.MachineID
}

// Lists tells which full lists the daemon has sent and owes; see package reconciliation.
type Lists interface {
	DaemonHasListed() bool
	ListsRequested() uint64
	MustReconcile() bool
}

// Config configures a Driver. All fields except AlarmsEarlier are required.
type Config struct {
	Self          claim.Location
	Started       time.Time     // when this node started
	AlarmsEarlier time.Duration // shortens the time before alarms, for tests
	Index         *watch.Hub
	Ledger        Ledger
	Lists         Lists
	Mesh          peer.Mesh
	Survey        func(context.Context, []record.Node) []runner.Report // see [peer.Client.Survey]
	Received      func(record.Node) record.Position                    // returns how far this node has received another one
	// Changed is fired when the instructions for the daemon may have changed. The driver
	// fires it too; the caller fires it for changes of Ledger and Lists.
	Changed *watch.Broadcast
}

// Driver drives the hand-overs of one worker. Safe for concurrent use.
type Driver struct {
	// Set by New, then constant.
	cfg  Config
	wake chan struct{} // capacity 1; requests a check of the open hand-overs

	mu      sync.Mutex // taken after the ledger's write lock, and before the index's lock
	core    *handover.Core
	daemons int // number of open instruction streams

	asks atomic.Uint64 // calls of AskForList
}

// New returns a driver. Call Run to start it.
func New(cfg Config) *Driver {
	return &Driver{cfg: cfg, wake: make(chan struct{}, 1), core: handover.New(cfg.Self)}
}

// DaemonChanged is called when the daemon connects, disconnects or sends a full list.
func (d *Driver) DaemonChanged() {
	d.cfg.Changed.Fire()
	wakeup.Send(d.wake)
}

// AskForList has the daemon asked for its list once more.
func (d *Driver) AskForList() {
	d.asks.Add(1)
	d.cfg.Changed.Fire()
}

// withCore updates the core's view of the daemon and calls fn with the core, holding
// d.mu.
func (d *Driver) withCore(fn func(*handover.Core)) {
	listed := d.cfg.Lists.DaemonHasListed()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.core.SetDaemon(listed, d.daemons > 0)
	fn(d.core)
}

// CopyState returns the state of this worker's copy of a machine that is not in its
// row.
func (d *Driver) CopyState(id fleet.MachineID) (out claim.LocalCopy) {
	d.withCore(func(c *handover.Core) { out = c.CopyState(id) })
	return out
}

// Run advances the open hand-overs of this worker's machines until ctx ends. Call it
// once the index is loaded.
func (d *Driver) Run(ctx context.Context) error {
	for {
		open, changed := d.cfg.Index.Handovers()
		var again <-chan time.Time
		if d.advance(ctx, open) {
			again = time.After(handoverInterval)
		}
		select {
		case <-changed:
		case <-d.wake:
		case <-again:
		case <-ctx.Done():
			return nil
		}
	}
}

// advance performs the steps that are possible now. It reports whether hand-overs
// remain open.
func (d *Driver) advance(ctx context.Context, open map[fleet.MachineID]watch.Handover) (more bool) {
	now := time.Since(d.cfg.Started)
	var waiting, ready []handover.Question
	d.withCore(func(c *handover.Core) {
		for _, id := range c.Machines() {
			if _, ok := open[id]; !ok {
				c.SetRows(now, id, d.cfg.Index.MachineRows(id))
			}
		}
		for id := range open {
			c.SetRows(now, id, d.cfg.Index.MachineRows(id))
		}
		waiting = c.Unreplicated()
	})
	for _, q := range d.replicatedEverywhere(ctx, waiting) {
		d.withCore(func(c *handover.Core) { c.SetReplicated(q.Own.ID, q.Winner) })
	}
	d.withCore(func(c *handover.Core) { ready = c.ToAsk(time.Since(d.cfg.Started)) })
	of := map[fleet.Worker][]handover.Question{}
	for _, q := range ready {
		of[q.Winner.Location.Worker] = append(of[q.Winner.Location.Worker], q)
	}
	var asks sync.WaitGroup
	for worker, all := range of {
		for part := range slices.Chunk(all, maxRunsQuestions) {
			asks.Go(func() { d.askWinner(ctx, worker, part) })
		}
	}
	asks.Wait()
	d.withCore(func(c *handover.Core) { more = len(c.Machines()) > 0 })
	d.cfg.Changed.Fire()
	return more
}

// replicatedEverywhere returns the questions whose winning row has reached all live
// nodes.
func (d *Driver) replicatedEverywhere(ctx context.Context, all []handover.Question) (out []handover.Question) {
	if len(all) == 0 {
		return nil
	}
	at := map[fleet.Worker]record.Position{}
	for _, q := range all {
		at[q.Winner.Location.Worker] = d.cfg.Received(record.Node(q.Winner.Location.Worker))
	}
	lack := map[fleet.Worker]bool{}
	for _, r := range d.cfg.Survey(ctx, peer.Live(d.cfg.Mesh)) {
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
func (d *Driver) askWinner(ctx context.Context, worker fleet.Worker, all []handover.Question) {
	question := []byte{peer.RunsTag}
	for _, q := range all {
		question = binary.AppendUvarint(question, q.Own.Epoch)
		question = binary.AppendUvarint(question, uint64(len(q.Own.ID)))
		question = append(question, q.Own.ID...)
	}
	limited, cancel := context.WithTimeout(ctx, peer.AskTimeout)
	answer, err := d.cfg.Mesh.Ask(limited, record.Node(worker), question)
	cancel()
	for i, q := range all {
		runs := err == nil && i < len(answer) && answer[i] == 1
		take := func(own claim.Row) {
			d.withCore(func(c *handover.Core) { c.Answered(time.Since(d.cfg.Started), own, q.Winner, runs) })
		}
		if !runs {
			take(q.Own)
		} else if ok, err := d.cfg.Ledger.WithOwnRow(ctx, q.Own.ID, take); !ok || err != nil {
			runs = false
			take(q.Own)
		}
	}
}

// Answer answers a question with peer.RunsTag: does this worker run these machines?
// For each machine the question has the epoch of the asking worker's claim as a varint,
// the length of the id as a varint, and the id. The answer has one byte for each machine,
// 1 if it runs.
func (d *Driver) Answer(ctx context.Context, from record.Node, b []byte) ([]byte, error) {
	var out []byte
	question := varint.Reader{Rest: b}
	for len(question.Rest) > 0 && len(out) < maxRunsQuestions {
		epoch := question.Uvarint()
		id := fleet.MachineID(question.String())
		if question.Err != nil || len(id) > fleet.MaxMachineID {
			return nil, errors.New("malformed hand-over request: invalid epoch or machine id")
		}
		own, _, err := d.cfg.Ledger.OwnRow(ctx, id)
		if err != nil {
			return nil, err
		}
		asker := claim.Location{Region: d.cfg.Self.Region, Worker: fleet.Worker(from)}
		loser := claim.Row{Location: asker, ID: id, State: claim.Started, Epoch: epoch}
		yes := byte(0)
		if own.ConfirmsRunning(loser, d.CopyState(id)) {
			yes = 1
		}
		out = append(out, yes)
	}
	return out, nil
}

// Instruct sends instructions to this worker's daemon until ctx ends.
func (d *Driver) Instruct(ctx context.Context, send func(*regionv1.InstructionsResponse) error) error {
	d.addDaemons(1)
	defer d.addDaemons(-1)
	asked := uint64(0)
	said := map[fleet.MachineID]time.Time{}
	for {
		changed := d.cfg.Changed.Wait()
		if n := d.cfg.Lists.ListsRequested() + d.asks.Load(); n != asked {
			asked = n
			list := &regionv1.InstructionsResponse_List{List: &regionv1.ListInstruction{}}
			if err := send(&regionv1.InstructionsResponse{Instruction: list}); err != nil {
				return err
			}
		}
		stop := d.supersededCopies()
		for id := range said {
			names := func(s *regionv1.SupersededInstruction) bool { return s.GetId() == string(id) }
			if !slices.ContainsFunc(stop, names) {
				delete(said, id)
			}
		}
		for _, s := range stop {
			id := fleet.MachineID(s.GetId())
			if time.Since(said[id]) < repeatStopInterval {
				continue
			}
			said[id] = time.Now()
			superseded := &regionv1.InstructionsResponse_Superseded{Superseded: s}
			if err := send(&regionv1.InstructionsResponse{Instruction: superseded}); err != nil {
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

func (d *Driver) addDaemons(n int) {
	d.mu.Lock()
	d.daemons += n
	d.mu.Unlock()
	d.DaemonChanged()
}

// supersededCopies lists the copies that the daemon must stop.
func (d *Driver) supersededCopies() (out []*regionv1.SupersededInstruction) {
	d.withCore(func(c *handover.Core) {
		for _, by := range c.ToStop() {
			out = append(out, &regionv1.SupersededInstruction{
				Id: string(by.ID), By: by.Location.String(), Destroyed: by.IsDestroy(),
			})
		}
	})
	self := d.cfg.Self.String()
	for _, id := range d.cfg.Ledger.StopRequired() {
		out = append(out, &regionv1.SupersededInstruction{Id: string(id), By: self, Destroyed: true})
	}
	return out
}
