package sqlite

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// state is what the database has besides rows: what was received, and the numbers of incarnations.
// It belongs to the holder of the write lock. A write changes it last, when only the commit can
// still fail. If the commit fails, it is loaded again.
//
// The file has positions and version vector as of one entry of the log. The entries after that
// lead to the current ones. So a commit only writes rows and one entry of the log.
type state struct {
	have    record.Received
	horizon record.Vector // tombstone horizon: for each incarnation, the last changeset whose tombstones were dropped

	incarnations map[int64]record.Incarnation // by their numbers in the file
	ids          map[record.Incarnation]int64
	lastID       int64
	used         map[int64]bool // numbers that were looked up since dropIncarnations began; nil while it does not run

	self   record.Incarnation // under which this node writes
	selfID int64
	begun  bool
	clock  hlc.Clock
	spans  []feedSpan
	last   uint64 // number of the last entry of the log

	withheld      withheldCount
	withheldBytes map[record.Node]int64 // size of the withheld records, by the node that wrote them; late ones must not block its new writes

	moves int // changes of this state since the last commit
}

const (
	sqlStarts   = `SELECT id, node, boot, bits, shared, floor FROM _fb_writers`
	sqlPutStart = `INSERT INTO _fb_writers (id, node, boot, bits, shared, floor) VALUES (?, ?, ?, ?, ?, ?)
		ON CONFLICT (id) DO UPDATE SET shared = excluded.shared, floor = excluded.floor`
	sqlPositions      = `SELECT node, w, v FROM _fb_nodes`
	sqlPutPosition    = `INSERT OR REPLACE INTO _fb_nodes (node, w, v) VALUES (?, ?, ?)`
	sqlWithheldCounts = `SELECT node, reason, count(*), sum(length(key) + length(cells) + 128) FROM _fb_withheld JOIN _fb_writers ON id = w GROUP BY node, reason`
)

// loadState reads the state from the file.
func loadState(c *dbfile.Conn) (*state, error) {
	st := &state{
		have: record.Received{Nodes: map[record.Node]record.Position{}, Shared: record.Vector{}}, horizon: record.Vector{},
		incarnations: map[int64]record.Incarnation{}, ids: map[record.Incarnation]int64{}, withheldBytes: map[record.Node]int64{},
	}
	ctx := context.Background()
	err := c.Rows(ctx, sqlStarts, nil, func(r []record.Value) error {
		w := record.Incarnation{Node: record.Node(r[1].Data), Boot: uint64(r[2].Int), Bits: uint64(r[3].Int)}
		st.incarnations[r[0].Int], st.ids[w] = w, r[0].Int
		st.lastID = max(st.lastID, r[0].Int)
		if v := record.Sequence(r[4].Int); v > 0 {
			st.have.Shared[w] = v
		}
		if v := record.Sequence(r[5].Int); v > 0 {
			st.horizon[w] = v
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	err = c.Rows(ctx, sqlPositions, nil, func(r []record.Value) error {
		w, ok := st.incarnations[r[1].Int]
		if !ok {
			return fmt.Errorf("%w: it refers to unknown node incarnation %d (one run of a node)", ErrDamaged, r[1].Int)
		}
		st.have.Nodes[w.Node] = record.Position{Incarnation: w, Sequence: record.Sequence(r[2].Int)}
		return nil
	})
	if err != nil {
		return nil, err
	}
	clock, err := value(c, valueClock)
	if err != nil {
		return nil, err
	}
	st.clock.Observe(hlc.Timestamp(clock))
	if err := st.replay(c); err != nil {
		return nil, err
	}
	if err := st.loadWithheld(c); err != nil {
		return nil, err
	}
	return st, st.loadLine(c)
}

// replay applies the entries of the log that came after positions and vector were saved.
func (st *state) replay(c *dbfile.Conn) error {
	saved, err := value(c, valueSaved)
	if err != nil {
		return err
	}
	return c.Rows(context.Background(), `SELECT w, v, kind FROM _fb_log WHERE n > ? ORDER BY n`, dbfile.ToDriver([]record.Value{record.Of(saved)}), func(r []record.Value) error {
		w, ok := st.incarnations[r[0].Int]
		if !ok {
			return fmt.Errorf("%w: the change log refers to unknown node incarnation %d (one run of a node)", ErrDamaged, r[0].Int)
		}
		st.move(record.Position{Incarnation: w, Sequence: record.Sequence(r[1].Int)}, logKind(r[2].Int))
		return nil
	})
}

// move applies an entry of the log to positions and vector.
func (st *state) move(at record.Position, kind logKind) {
	if kind == logRows {
		return
	}
	st.have.Move(at)
	if kind == logShared {
		st.have.Shared.Add(at)
	}
}

func (st *state) loadWithheld(c *dbfile.Conn) error {
	st.withheld = withheldCount{}
	clear(st.withheldBytes)
	return c.Rows(context.Background(), sqlWithheldCounts, nil, func(r []record.Value) error {
		st.withheld[reasonIndex(store.Reason(r[1].Data))] += r[2].Int
		if store.Reason(r[1].Data) != store.ReasonLate {
			st.withheldBytes[record.Node(r[0].Data)] += r[3].Int
		}
		return nil
	})
}

// incarnationID returns the number of an incarnation in the file. A new incarnation gets a new
// number.
func (w *work) incarnationID(of record.Incarnation) (int64, error) {
	st := w.st
	id, ok := st.ids[of]
	if !ok {
		id = st.lastID + 1
		if err := w.c.Exec(sqlPutStart, id, string(of.Node), int64(of.Boot), int64(of.Bits), int64(0), int64(0)); err != nil {
			return 0, err
		}
		st.lastID, st.incarnations[id], st.ids[of] = id, of, id
		st.moves++
	}
	if st.used != nil {
		st.used[id] = true
	}
	return id, nil
}

// positionOf returns the position that the file has as the number of an incarnation and a
// sequence. It is zero if the number is unknown.
func (st *state) positionOf(id int64, v record.Sequence) record.Position {
	if w, ok := st.incarnations[id]; ok {
		return record.Position{Incarnation: w, Sequence: v}
	}
	return record.Position{}
}

// putPosition saves the position of a node.
func (w *work) putPosition(at record.Position) error {
	id, err := w.incarnationID(at.Incarnation)
	if err == nil {
		err = w.c.Exec(sqlPutPosition, string(at.Incarnation.Node), id, int64(at.Sequence))
	}
	return err
}

// save writes positions and vector to the file, as of the last entry of the log.
func (w *work) save() error {
	st := w.st
	if err := w.flushLog(); err != nil {
		return err
	}
	if err := w.c.Exec(`DELETE FROM _fb_nodes`); err != nil {
		return err
	}
	if err := w.c.Exec(`UPDATE _fb_writers SET shared = 0, floor = 0 WHERE shared > 0 OR floor > 0`); err != nil {
		return err
	}
	for _, at := range st.have.Nodes { // in any order
		if err := w.putPosition(at); err != nil {
			return err
		}
	}
	var starts dbfile.Batch
	both := maps.Clone(st.have.Shared)
	maps.Copy(both, st.horizon)
	for s := range both { // in any order
		id, err := w.incarnationID(s)
		if err != nil {
			return err
		}
		starts.Add([]record.Value{record.Of(id), record.Of(string(s.Node)), record.Of(int64(s.Boot)), record.Of(int64(s.Bits)),
			record.Of(int64(st.have.Shared[s])), record.Of(int64(st.horizon[s]))})
	}
	if _, _, err := w.c.Many(sqlPutStart, &starts); err != nil {
		return err
	}
	return w.c.Exec(sqlPutValue, valueSaved, int64(st.last))
}

// maxSpans is how many incarnations of this node the feed remembers. Older feed positions are
// invalid.
const maxSpans = 1000

// feedSpan is the part of the feed that one incarnation of this node has written: the entries
// after start, up to the start of the next span.
type feedSpan struct {
	boot, bits uint64
	start      uint64
}

// position returns the end of the feed.
func (st *state) position(n record.Node) store.Position {
	b := st.spans[len(st.spans)-1]
	return store.Position{Node: n, Boot: b.boot, Bits: b.bits, Sequence: st.last}
}

func (st *state) loadLine(c *dbfile.Conn) error {
	st.spans = nil
	err := c.Rows(context.Background(), `SELECT boot, bits, start FROM _fb_local_boots ORDER BY id`, nil, func(r []record.Value) error {
		st.spans = append(st.spans, feedSpan{uint64(r[0].Int), uint64(r[1].Int), uint64(r[2].Int)})
		return nil
	})
	if err != nil {
		return err
	}
	last, err := c.Row(`SELECT max(n) FROM _fb_log`)
	if err != nil {
		return err
	}
	st.last = uint64(last[0].Int)
	if n := len(st.spans); n > 0 {
		st.last = max(st.last, st.spans[n-1].start)
	}
	return nil
}

// newIncarnation takes a new incarnation for this node. Its boot is above known, above all of this
// node in the file, and at least the current Unix time.
func (w *work) newIncarnation(known record.Position) error {
	db, st := w.db, w.st
	clock := min(max(1, db.cfg.Now().Unix()), record.MaxBoot/2)
	boot := max(known.Incarnation.Boot+1, st.have.At(db.cfg.Node).Incarnation.Boot+1, uint64(clock))
	for s := range st.ids {
		if s.Node == db.cfg.Node {
			boot = max(boot, s.Boot+1)
		}
	}
	if boot > record.MaxBoot {
		return fmt.Errorf("node %q cannot start, because its boot number (start counter) has reached the limit at %d: give the node another name", db.cfg.Node, boot-1)
	}
	next := record.Incarnation{Node: db.cfg.Node, Boot: boot, Bits: db.cfg.Rand()}
	id, err := w.incarnationID(next)
	if err != nil {
		return err
	}
	st.self, st.selfID = next, id
	st.moves++
	st.spans = append(slices.Clone(st.spans), feedSpan{next.Boot, next.Bits, st.last})
	err = w.c.Exec(`INSERT INTO _fb_local_boots (boot, bits, start) VALUES (?, ?, ?)`, int64(next.Boot), int64(next.Bits), int64(st.last))
	if err == nil {
		err = w.c.Exec(`DELETE FROM _fb_local_boots WHERE id <= (SELECT max(id) FROM _fb_local_boots) - ?`, int64(maxSpans))
	}
	return err
}
