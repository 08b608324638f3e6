package sqlite

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

const (
	maxRing     = 4096     // entries in memory
	maxRingSize = 16 << 20 // bytes of memory that they take
	feedBatch   = 256      // entries that one call of Next returns
	diskBatch   = 1000     // changes after which a call of Next reads no further entry from disk
)

// feedLine serves all feeds. It has the newest entries of the log in memory. Feeds that are
// further behind read from disk. It never waits for a consumer. Safe for concurrent use.
type feedLine struct {
	node record.Node // constant
	keep int         // how many entries stay on disk; constant
	room int         // bytes of memory for entries; constant

	mu      sync.Mutex
	spans   []feedSpan
	entries []store.Entry // the newest entries, without gaps
	sizes   []int
	size    int
	open    map[*feed]uint64 // for each open feed, the number up to which it has read
	last    uint64           // number of the newest entry
	oldest  uint64           // number of the oldest entry on disk
	more    chan struct{}
	waited  bool // a feed waits for the next entry
	closed  bool
}

// loadFeed returns the feed of a database that was just opened.
func loadFeed(c *dbfile.Conn, cfg Config, st *state) (*feedLine, error) {
	l := &feedLine{
		node: cfg.Node, keep: cfg.FeedKeep, room: cmp.Or(cfg.Cache, maxRingSize),
		spans: st.spans, open: map[*feed]uint64{}, last: st.last, oldest: st.last + 1, more: make(chan struct{}),
	}
	oldest, err := c.Row(`SELECT min(n) FROM _fb_log`)
	if err == nil && oldest[0].Type != record.Null {
		l.oldest = uint64(oldest[0].Int)
	}
	return l, err
}

// publish adds committed entries, and wakes the feeds that wait for them.
func (l *feedLine) publish(entries []store.Entry, spans []feedSpan) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.spans = spans
	if len(entries) == 0 {
		return
	}
	if cap(l.entries)-len(l.entries) < len(entries) {
		// Entries that are dropped leave no room at the end of the slice. With twice the capacity,
		// each entry is moved only once.
		more := max(len(entries), len(l.entries))
		l.entries, l.sizes = slices.Grow(l.entries, more), slices.Grow(l.sizes, more)
	}
	for _, e := range entries {
		n := sizeOfEntry(e)
		l.entries, l.sizes, l.size = append(l.entries, e), append(l.sizes, n), l.size+n
		l.last = e.Position.Sequence
	}
	for len(l.entries) > maxRing || l.size > l.room && len(l.entries) > 1 {
		l.dropOldest()
	}
	if l.waited {
		close(l.more)
		l.more, l.waited = make(chan struct{}), false
	}
}

// dropOldest drops an entry from memory. The caller holds mu.
func (l *feedLine) dropOldest() {
	l.entries[0], l.size = store.Entry{}, l.size-l.sizes[0]
	l.entries, l.sizes = l.entries[1:], l.sizes[1:]
}

// release drops the entries up to a number from memory.
func (l *feedLine) release(seq uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.entries) > 0 && l.entries[0].Position.Sequence <= seq {
		l.dropOldest()
	}
	if len(l.entries) == 0 {
		l.entries, l.sizes = nil, nil
	}
}

// readByAll returns the number up to which all open feeds have read.
func (l *feedLine) readByAll() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	seq := l.last
	for _, at := range l.open {
		seq = min(seq, at)
	}
	return seq
}

// reach waits until the feed has a position that a snapshot has seen. A commit is visible to
// snapshots a moment before it is published.
func (l *feedLine) reach(ctx context.Context, p store.Position) error {
	for {
		l.mu.Lock()
		closed, more := l.closed, l.more
		there := l.last >= p.Sequence && slices.ContainsFunc(l.spans, func(b feedSpan) bool { return b.boot == p.Boot && b.bits == p.Bits })
		l.waited = l.waited || !there
		l.mu.Unlock()
		switch {
		case there:
			return nil
		case closed:
			return store.ErrClosed
		}
		select {
		case <-more:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func sizeOfEntry(e store.Entry) int {
	n := 256
	for _, c := range e.Changes {
		n += 128 + len(c.Key)
		for _, r := range []store.Row{c.Old, c.New} {
			for _, v := range r {
				n += 48 + len(v.Data)
			}
		}
	}
	return n
}

// check returns an error if a feed cannot continue from p, because p is of another store or the
// next entries were dropped.
func (l *feedLine) check(p store.Position) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p.Node != l.node || p.Sequence+1 < l.oldest {
		return store.ErrResync
	}
	for i, b := range l.spans {
		if b.boot != p.Boot || b.bits != p.Bits {
			continue
		}
		end := l.last
		if i+1 < len(l.spans) {
			end = l.spans[i+1].start
		}
		if p.Sequence >= b.start && p.Sequence <= end {
			return nil
		}
	}
	return store.ErrResync
}

// after returns the next entries of a feed from memory. If those are only on disk, onDisk is true.
// If there are none yet, more is closed when there are.
func (l *feedLine) after(f *feed) (entries []store.Entry, onDisk bool, more <-chan struct{}, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, open := l.open[f]; !open || l.closed {
		return nil, false, nil, store.ErrClosed
	}
	seq := f.seq
	l.open[f] = seq
	switch {
	case seq >= l.last:
		if l.size > l.room { // one large entry, which stayed until a feed had read it
			l.entries, l.sizes, l.size = nil, nil, 0
		}
		l.waited = true
		return nil, false, l.more, nil
	case seq+1 < l.oldest:
		return nil, false, nil, store.ErrResync
	}
	first := l.last + 1 - uint64(len(l.entries))
	if seq+1 < first {
		return nil, true, nil, nil
	}
	rest := l.entries[seq+1-first:]
	return slices.Clone(rest[:min(len(rest), feedBatch)]), false, nil, nil // publish clears the entries that it drops
}

// at returns the feed position of the entry with a number.
func (l *feedLine) at(seq uint64) store.Position {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := store.Position{Node: l.node, Sequence: seq}
	for _, b := range l.spans {
		if b.start < seq {
			p.Boot, p.Bits = b.boot, b.bits
		}
	}
	return p
}

// trimmable returns the number up to which entries can be deleted from disk; zero if those are
// fewer than step.
func (l *feedLine) trimmable(step uint64) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.last < uint64(l.keep) || l.last-uint64(l.keep)+1 < l.oldest+step {
		return 0
	}
	return l.last - uint64(l.keep) + 1
}

func (l *feedLine) trimmed(oldest uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.oldest = max(l.oldest, oldest)
}

func (l *feedLine) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	close(l.more)
	l.more = make(chan struct{})
}

// Feed implements [store.Store].
func (db *DB) Feed(from store.Position) (store.Feed, error) {
	if err := db.feed.check(from); err != nil {
		return nil, err
	}
	f := &feed{db: db, seq: from.Sequence, quit: make(chan struct{})}
	db.feed.mu.Lock()
	defer db.feed.mu.Unlock()
	db.feed.open[f] = f.seq
	return f, nil
}

// feed implements store.Feed.
type feed struct {
	db   *DB
	seq  uint64 // number of the last entry that was returned; owned by the caller of Next
	quit chan struct{}
}

func (f *feed) Next(ctx context.Context) ([]store.Entry, error) {
	for {
		entries, onDisk, more, err := f.db.feed.after(f)
		if err == nil && onDisk {
			entries, err = f.db.feedFromDisk(ctx, f.seq)
		}
		if err != nil {
			return nil, err
		}
		if len(entries) > 0 {
			f.seq = entries[len(entries)-1].Position.Sequence
			return entries, nil
		}
		select {
		case <-more:
		case <-f.quit:
			return nil, store.ErrClosed
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (f *feed) Close() error {
	l := f.db.feed
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, open := l.open[f]; open {
		delete(l.open, f)
		close(f.quit)
	}
	return nil
}

// feedFromDisk returns entries after a number from the log on disk. It knows which rows changed,
// but not how they were before.
func (db *DB) feedFromDisk(ctx context.Context, seq uint64) ([]store.Entry, error) {
	s, err := db.snapshot(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the change feed: %w", err)
	}
	defer s.Close()
	var out []store.Entry
	err = s.read(func(ctx context.Context, c *dbfile.Conn) error {
		starts, err := startsIn(ctx, c)
		if err != nil {
			return err
		}
		changes := 0
		err = c.Rows(ctx, `SELECT n, w, v, kind, data FROM _fb_log WHERE n > ? ORDER BY n LIMIT ?`, dbfile.ToDriver([]record.Value{record.Of(int64(seq)), record.Of(feedBatch)}), func(r []record.Value) error {
			e := store.Entry{Position: db.feed.at(uint64(r[0].Int))}
			if len(out) == 0 && e.Position.Sequence != seq+1 {
				return store.ErrResync
			}
			if logKind(r[3].Int) != logRows {
				e.Point = record.Position{Incarnation: starts[r[1].Int], Sequence: record.Sequence(r[2].Int)}
			}
			records, err := recordsOf(logKind(r[3].Int), []byte(r[4].Data))
			if err != nil {
				return fmt.Errorf("%w: change log entry %d: %w", ErrDamaged, r[0].Int, err)
			}
			for _, rec := range records {
				if t := s.tables.ByID[rec.Table]; t != nil && !t.Internal() {
					e.Changes = append(e.Changes, store.Change{Table: t.Name, Key: rec.Key})
				}
			}
			out = append(out, e)
			if changes += len(e.Changes); changes >= diskBatch {
				return io.EOF
			}
			return nil
		})
		if err == io.EOF {
			err = nil
		}
		if err == nil && len(out) == 0 {
			err = store.ErrResync
		}
		for i := range out {
			if err == nil {
				err = s.complete(c, out[i].Changes)
			}
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read the change feed: %w", err)
	}
	return out, nil
}

// recordsOf decodes the records of an entry of the log.
func recordsOf(kind logKind, data []byte) (out []record.Record, err error) {
	room := record.MaxChangeset * 8
	if kind != logRows {
		c, _, err := record.ReadChangeset(data, &room)
		return c.Records, err
	}
	for len(data) > 0 {
		var some []record.Record
		room = record.MaxChangeset * 8
		if some, data, err = record.ReadRecords(data, &room); err != nil {
			return nil, err
		}
		out = append(out, some...)
	}
	return out, nil
}

// complete sets New of each change to the current row.
func (s *snapshot) complete(c *dbfile.Conn, changes []store.Change) error {
	for i := range changes {
		ch := &changes[i]
		t := s.tables.ByName[ch.Table]
		cols, err := ch.Key.Columns()
		if err != nil {
			return err
		}
		side, err := storedFor(c, t, cols)
		if err != nil {
			return err
		}
		if side == nil {
			continue
		}
		if ch.New = side.row; t.Kind != record.Owned {
			w, err := s.writer(c, side.incarnation)
			if err != nil {
				return err
			}
			ch.Point, ch.Wall = record.Position{Incarnation: w, Sequence: side.sequence}, side.wall
		}
	}
	return nil
}
