package sqlite

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
)

// answer answers the question of a peer from one snapshot. It consists of parts, in the order in
// which the peer applies them: shared rows, with definitions of tables first; what was received;
// changesets from the log, for nodes of which the log has all that the peer lacks; and all owned
// rows of the other nodes.
type answer struct {
	s       *snapshot
	q       store.Question
	have    record.Received
	horizon record.Vector
	names   map[int64]record.Incarnation
	parts   []part
}

// part adds about limit bytes to a page. More says that it is to be called again for the next
// page.
type part func(ctx context.Context, c *dbfile.Conn, p *store.Page, limit int) (size int, more bool, err error)

// maxLogShare limits an answer from the log to one part in so many of the database's size. A peer
// stores a changeset twice, as rows and in its own log. So if it lacks more, it gets rows instead.
const maxLogShare = 4

// Answer implements [store.Snapshot].
func (s *snapshot) Answer(q store.Question) (store.Answer, error) {
	a := &answer{s: s, q: q}
	s.mu.Lock()
	s.answers = true
	s.mu.Unlock()
	err := s.read(func(ctx context.Context, c *dbfile.Conn) error {
		st, err := loadState(c)
		if err != nil {
			return err
		}
		a.have, a.horizon, a.names = st.have, st.horizon, st.incarnations
		return a.plan(ctx, c)
	})
	if err != nil {
		return nil, fmt.Errorf("answer a peer's sync request: %w", err)
	}
	return a, nil
}

func (a *answer) plan(ctx context.Context, c *dbfile.Conn) error {
	switch {
	case a.q.Node != "":
		if at := a.have.At(a.q.Node); at != (record.Position{}) {
			a.addSet(at)
		}
		return nil
	case len(a.q.Buckets) > 0:
		a.addShared(false)
		return nil
	}
	from, tails, err := a.tails(ctx, c)
	if err != nil {
		return err
	}
	if below := !a.q.Have.Shared.CoversAll(a.horizon); below || !tails.Reached.CoversAll(a.have.Shared) {
		a.addShared(below)
		a.parts = append(a.parts, func(_ context.Context, _ *dbfile.Conn, p *store.Page, _ int) (int, bool, error) {
			p.Covered = &store.Covered{Shared: a.have.Shared, Horizon: a.horizon, Listed: below}
			return 64 * len(a.have.Shared), false, nil
		})
	}
	if len(tails.Whole) > 0 {
		a.parts = append(a.parts, a.log(from, tails.Whole))
	}
	for _, at := range a.have.Beyond(a.q.Have) {
		if !tails.Whole[at.Incarnation.Node] {
			a.addSet(at)
		}
	}
	return nil
}

// tails finds the nodes of which the log has all changesets that the peer lacks, and the number of
// the entry before the first of those. It looks back no further than maxLogShare allows.
func (a *answer) tails(ctx context.Context, c *dbfile.Conn) (from int64, tails *store.Tails, err error) {
	tails = store.NewTails(a.have, a.q.Have)
	if tails.Done() {
		return 0, tails, nil
	}
	size, err := c.Row(sqlFileSize)
	if err != nil {
		return 0, nil, err
	}
	room := max(size[0].Int/maxLogShare, record.MaxChangeset)
	err = c.Rows(ctx, `SELECT n, w, v, kind, CASE WHEN v <= 1 THEN data END, length(data) FROM _fb_log WHERE kind < 3 ORDER BY n DESC`, nil, func(r []record.Value) error {
		cs := record.Changeset{Incarnation: a.names[r[1].Int], Sequence: record.Sequence(r[2].Int)}
		if !tails.Wants(cs.Position()) {
			return nil
		}
		if room -= r[5].Int; room < 0 {
			return io.EOF
		}
		if cs.Sequence <= 1 { // its position does not tell which changeset came before
			if cs, _, err = record.ReadChangeset([]byte(r[4].Data), new(record.MaxChangeset*8)); err != nil {
				return fmt.Errorf("%w: change log entry %d: %w", ErrDamaged, r[0].Int, err)
			}
		}
		from = r[0].Int - 1
		if tails.Add(cs, logKind(r[3].Int) == logShared); tails.Done() {
			return io.EOF
		}
		return nil
	})
	if err == io.EOF {
		err = nil
	}
	return from, tails, err
}

// log returns the part with the changesets of some nodes after an entry of the log.
func (a *answer) log(after int64, nodes map[record.Node]bool) part {
	return func(ctx context.Context, c *dbfile.Conn, p *store.Page, limit int) (size int, more bool, err error) {
		err = c.Rows(ctx, `SELECT n, w, v, data FROM _fb_log WHERE n > ? AND kind < 3 ORDER BY n`, dbfile.ToDriver([]record.Value{record.Of(after)}), func(r []record.Value) error {
			if size >= limit {
				more = true
				return io.EOF
			}
			after = r[0].Int
			at := record.Position{Incarnation: a.names[r[1].Int], Sequence: record.Sequence(r[2].Int)}
			if n := at.Incarnation.Node; !nodes[n] || !a.q.Have.At(n).Before(at) {
				return nil
			}
			room := record.MaxChangeset * 8
			cs, _, err := record.ReadChangeset([]byte(r[3].Data), &room)
			if err != nil {
				return fmt.Errorf("%w: change log entry %d: %w", ErrDamaged, after, err)
			}
			p.Log = append(p.Log, cs)
			size += len(r[3].Data)
			return nil
		})
		if err == io.EOF {
			err = nil
		}
		return size, more, err
	}
}

// addShared adds the shared and ranked rows that the peer lacks. If listed is set, it also adds
// HashOfRow of every such row, so that the peer can drop the others.
func (a *answer) addShared(listed bool) {
	keys := listed && !a.have.Shared.CoversAll(a.q.Have.Shared)
	add := func(p *store.Page, r record.Record, at record.Position, wall int64) int {
		size := 0
		if listed {
			p.Kept = append(p.Kept, store.HashOfRow(r.Table, r.Key, at))
			size += len(record.Hash{})
		}
		if keys && !r.Deleted {
			p.Kept = append(p.Kept, store.HashOfKey(r.Table, r.Key))
			size += len(record.Hash{})
		}
		if !a.wants(r, at) {
			return size
		}
		if n := len(p.Shared); n == 0 || p.Shared[n-1].Position() != at || p.Shared[n-1].Wall != wall || len(p.Shared[n-1].Records) == record.MaxRecords {
			p.Shared = append(p.Shared, record.Changeset{Incarnation: at.Incarnation, Sequence: at.Sequence, Wall: wall})
		}
		last := &p.Shared[len(p.Shared)-1]
		last.Records = append(last.Records, r)
		return size + len(r.Key) + len(r.Cells) + 64
	}
	tables := slices.Clone(a.s.tables.All)
	slices.SortStableFunc(tables, func(a, b *layout.Table) int { // definitions first
		switch {
		case a.Engine == b.Engine:
			return 0
		case a.Engine:
			return -1
		}
		return 1
	})
	for _, t := range tables {
		if t.Kind == record.Shared || t.Kind == record.Ranked {
			a.parts = append(a.parts, a.table(t, "", func(p *store.Page, s *stored, r record.Record) int {
				return add(p, r, record.Position{Incarnation: a.names[s.incarnation], Sequence: s.sequence}, s.wall)
			}))
		}
	}
	a.parts = append(a.parts, a.withheld(func(h *withheldRecord) bool { return h.Kind != record.Owned && h.replicates() }, func(p *store.Page, h *withheldRecord) int {
		return add(p, h.Record, record.Position{Incarnation: a.names[h.incarnation], Sequence: h.sequence}, h.wall)
	}))
}

func (a *answer) wants(r record.Record, at record.Position) bool {
	if len(a.q.Buckets) > 0 {
		return slices.Contains(a.q.Buckets, store.BucketOf(r.Table, r.Key))
	}
	return !a.q.Have.Shared.Covers(at)
}

// addSet adds all owned rows of a node. If a record is withheld, it takes the place of the visible
// row, which is older.
func (a *answer) addSet(at record.Position) {
	n := at.Incarnation.Node
	set := func(p *store.Page) *store.Set {
		if i := len(p.Sets); i == 0 || p.Sets[i-1].At != at || len(p.Sets[i-1].Records) == record.MaxRecords {
			p.Sets = append(p.Sets, store.Set{At: at})
		}
		return &p.Sets[len(p.Sets)-1]
	}
	add := func(p *store.Page, r record.Record) int {
		s := set(p)
		s.Records = append(s.Records, r)
		return len(r.Key) + len(r.Cells) + 32
	}
	withheld := map[rowKey]bool{}
	mine := func(h *withheldRecord) bool {
		return h.Kind == record.Owned && a.names[h.incarnation].Node == n && h.replicates()
	}
	if !at.Evicted() { // an evicted node has no rows
		a.parts = append(a.parts, a.withheld(mine, func(p *store.Page, h *withheldRecord) int {
			if withheld[rowKey{h.Table, h.Key}] = true; h.Deleted {
				return 0
			}
			return add(p, h.Record)
		}))
	}
	for _, t := range a.s.tables.All {
		if t.Kind == record.Owned && !at.Evicted() {
			a.parts = append(a.parts, a.table(t, n, func(p *store.Page, _ *stored, r record.Record) int {
				if withheld[rowKey{r.Table, r.Key}] {
					return 0
				}
				return add(p, r)
			}))
		}
	}
	a.parts = append(a.parts, func(_ context.Context, _ *dbfile.Conn, p *store.Page, _ int) (int, bool, error) {
		set(p).Last = true
		return 32, false, nil
	})
}

// table returns the part with the rows of a table: those of one owner, or all if owner is empty.
func (a *answer) table(t *layout.Table, owner record.Node, add func(*store.Page, *stored, record.Record) int) part {
	rows := &rowPages{table: t, owner: owner}
	return func(ctx context.Context, c *dbfile.Conn, p *store.Page, limit int) (size int, more bool, err error) {
		more, err = rows.next(ctx, c, func(s *stored, key []record.Value) error {
			if size >= limit {
				return io.EOF
			}
			if s.deleted == 0 && s.row[0].Type == record.Null {
				return fmt.Errorf("%w: table %s: row %v is missing", ErrDamaged, t.Name, key)
			}
			rec, err := s.record(t, key)
			if err != nil {
				return fmt.Errorf("%w: table %s: row %v: %w", ErrDamaged, t.Name, key, err)
			}
			size += add(p, s, rec)
			return nil
		})
		if err == io.EOF {
			return size, true, nil
		}
		return size, more, err
	}
}

// withheld returns the part with withheld records.
func (a *answer) withheld(wanted func(*withheldRecord) bool, add func(*store.Page, *withheldRecord) int) part {
	done := 0
	return func(ctx context.Context, c *dbfile.Conn, p *store.Page, limit int) (size int, more bool, err error) {
		n := 0
		err = c.Rows(ctx, sqlWithheldAll, nil, func(r []record.Value) error {
			if n++; n <= done {
				return nil
			}
			if size >= limit {
				more = true
				return io.EOF
			}
			done = n
			if h := readWithheld(r); wanted(h) {
				size += add(p, h)
			}
			return nil
		})
		if err == io.EOF {
			err = nil
		}
		return size, more, err
	}
}

// Next implements [store.Answer].
func (a *answer) Next(limit int) (store.Page, error) {
	var p store.Page
	if len(a.parts) == 0 {
		return p, io.EOF
	}
	err := a.s.read(func(ctx context.Context, c *dbfile.Conn) error {
		for size := 0; size < limit && len(a.parts) > 0; {
			n, more, err := a.parts[0](ctx, c, &p, limit-size)
			if err != nil {
				return err
			}
			if size += n; !more {
				a.parts = a.parts[1:]
			}
		}
		return nil
	})
	if err != nil {
		return store.Page{}, fmt.Errorf("answer a peer's sync request: %w", err)
	}
	return p, nil
}
