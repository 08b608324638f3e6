package proof

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	"github.com/firebreak-dev/firebreak/internal/lab/uplink"
	"github.com/firebreak-dev/firebreak/region/table"
)

// The simulator has frames, not packets. It adds headers by these sizes, and no acknowledgements.
const (
	packetPayload = 1164
	packetHeaders = 78 // of Ethernet, IP, UDP and QUIC
)

const simulatedCommit = 2 * time.Millisecond

// The methods of simulated loops. If all nodes loop, they share one row, because each further row
// takes 65,000 deliveries to load.
var (
	byPut       = method{name: "row by row"}
	byPutOneRow = method{name: "one row"}
)

var jobs = schema.Table{
	Name: "jobs", Kind: record.Shared,
	Key:     []schema.Column{{Name: "id", Type: "INTEGER", NotNull: true}},
	Columns: []schema.Column{{Name: "metadata", Type: "TEXT"}},
}.WithIDs()

// stormSim is a storm in the simulator. Its nodes run the cores of replication and of package throttle.
// It has no SQL, membership, router or limited uplinks.
type stormSim struct {
	*kernel.World
	storm storm
	nodes []*kernel.Shard
	sent  map[string]int // bytes by node
	life  kernel.Life    // of the loops
	last  []store.Row    // the last write of each row; nil after a delete
	laps  int            // how often loops have reached their last row
}

func (s storm) simulate(ctx context.Context, hold time.Duration) (r stormResult, err error) {
	w := &stormSim{World: kernel.NewWorld(1), storm: s, sent: map[string]int{}, last: make([]store.Row, loopRows)}
	if s.name == byPutOneRow.name {
		w.last = w.last[:1]
		hold = min(hold, stormOnset)
	}
	if err := w.start(); err != nil {
		return r, err
	}
	if _, err := w.runUntil(ctx, time.Second, w.isEqual); err != nil {
		return r, err
	}
	for i, n := range w.nodes[:s.looping] {
		l := &simulatedLoop{world: w, node: n}
		w.After(time.Duration(i)*time.Millisecond, &w.life, l.offer)
	}
	if r.onset, err = w.runUntil(ctx, stormOnset, func() bool { return true }); err != nil {
		return r, err
	}
	// A lap may take longer than a node usually remembers a row. The third shows whether that escapes the limit.
	if r.steady, err = w.runUntil(ctx, hold, func() bool { return w.laps >= 3*s.looping }); err != nil {
		return r, err
	}
	w.life.End()
	if _, err := w.runUntil(ctx, time.Second, w.isEqual); err != nil {
		return r, err
	}
	return r, w.checkValues()
}

func (w *stormSim) start() (err error) {
	if w.Packing, err = replication.NewPacking(table.Dictionaries()...); err != nil {
		return err
	}
	w.Net.SetWeather(kernel.Weather{Delay: time.Millisecond, Jitter: time.Millisecond})
	w.Listen = func(_, sender string, frame []byte) {
		w.sent[sender] += len(frame) + (1+len(frame)/packetPayload)*packetHeaders
	}
	for i := range w.storm.nodes {
		n := &kernel.Shard{}
		p := w.Add("r", record.Node(fmt.Sprint("w", i)), n)
		db, err := memstore.Open(memstore.Config{
			Node: p.Name, Tables: []schema.Table{jobs}, Peers: true, Keep: 16, Now: p.Wall, Rand: w.Stream("bits").Uint64,
		})
		if err != nil {
			return err
		}
		n.Open = func(*kernel.Shard) kernel.Store { return db }
		p.Start()
		w.nodes = append(w.nodes, n)
	}
	return nil
}

// runUntil runs for some time, and then until done is true. It returns what nodes have sent meanwhile.
func (w *stormSim) runUntil(ctx context.Context, least time.Duration, done func() bool) (r uplink.Rates, err error) {
	clear(w.sent)
	for ; r.Over < least || !done(); r.Over += time.Second {
		if r.Over > least+10*time.Minute {
			return r, errors.New("a loop is stuck, or the nodes do not converge")
		}
		if err := errors.Join(w.Run(w.Now()+time.Second), ctx.Err()); err != nil {
			return r, err
		}
	}
	for _, bytes := range w.sent {
		r.Busiest = max(r.Busiest, float64(bytes)*8/1e6/r.Over.Seconds())
	}
	return r, nil
}

func (w *stormSim) isEqual() bool {
	first := w.nodes[0].Store.Received().Digest()
	return !slices.ContainsFunc(w.nodes, func(n *kernel.Shard) bool { return n.Store.Received().Digest() != first })
}

func (w *stormSim) checkValues() error {
	for _, n := range w.nodes {
		_, err := n.Update(func(tx store.Tx) error {
			for id, want := range w.last {
				if got, _, err := tx.Get(jobs.Name, record.Of(id)); err != nil || !slices.EqualFunc(got, want, record.Value.Equal) {
					return errors.Join(err, fmt.Errorf("%s lacks the last value of row %d", n.Process.Name, id))
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// simulatedLoop is a loop with its node's limit. It drives the cores as throttle.Limiter does.
type simulatedLoop struct {
	world  *stormSim
	node   *kernel.Shard
	recent throttle.Recent
	queue  throttle.Queue
	id     int // of the row to write next
}

// offer queues the next write.
func (l *simulatedLoop) offer() {
	w := l.world
	row := store.Row{record.Of(l.id), record.Of(payload(w.storm.size, l.id, int(w.Events())))}
	change, err := jobs.Record(row, record.TimestampOrder(1))
	if err != nil {
		w.Fail(err)
		return
	}
	if w.storm.name == byDelete.name && w.last[l.id] != nil {
		row = nil
		change.Cells = nil
		change.Deleted = true
	}
	now := l.node.Process.Wall()
	l.queue.Advance(now)
	l.recent.Keep(l.queue.LastBusy())
	l.recent.Expire(now)
	var ticket *throttle.Ticket
	if repeats := l.recent.Count(uint64(l.id)); repeats > 0 {
		c := record.Changeset{Incarnation: l.node.Store.Incarnation(), Sequence: 1, Wall: now.UnixMilli(), Records: []record.Record{change}}
		size := len(w.Packing.Push(replication.NewPush(c)))
		ticket = l.queue.Enter(throttle.Cost(size, len(w.nodes)-1, throttle.DefaultMbit), repeats)
	}
	l.commit(ticket, row)
}

// commit writes a row when its ticket is ready. A nil row deletes.
func (l *simulatedLoop) commit(ticket *throttle.Ticket, row store.Row) {
	w := l.world
	l.queue.Advance(l.node.Process.Wall())
	if ticket != nil && !ticket.Ready() {
		w.After(l.queue.Next(), &w.life, func() { l.commit(ticket, row) })
		return
	}
	_, err := l.node.Update(func(tx store.Tx) error {
		if row == nil {
			return tx.Delete(jobs.Name, record.Of(l.id))
		}
		return tx.Put(jobs.Name, row)
	})
	if err != nil {
		w.Fail(err)
	}
	l.recent.Add(uint64(l.id))
	w.last[l.id] = row
	if row != nil {
		l.id++
	}
	if l.id == len(w.last) {
		l.id = 0
		w.laps++
	}
	w.After(simulatedCommit, &w.life, l.offer)
}
