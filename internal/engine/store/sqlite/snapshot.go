package sqlite

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// snapshot is a read transaction. It ends by itself after Limits.Pin, since the write-ahead log
// cannot start over before. One that answers a peer may last longer, unless the log gets too long.
type snapshot struct {
	db      *DB
	reading Reading // describes it in status
	pos     store.Position
	done    func() // called at its end
	tables  *layout.TableSet
	writers map[int64]record.Incarnation // incarnations that were looked up, by number

	mu       sync.Mutex
	users    int          // calls in progress, which may be nested
	c        *dbfile.Conn // nil after the end
	why      error        // why it has ended; nil before
	answers  bool
	timer    *time.Timer
	deadline time.Time
}

var errExpired = errors.New("the snapshot was open for too long and was closed")

// expired returns the error of a snapshot that has lasted too long.
func (s *snapshot) expired() error {
	return fmt.Errorf("snapshot of %v, limit %v: %w", s.reading, s.db.cfg.Limits.Pin, errExpired)
}

// Snapshot implements [store.Store].
func (db *DB) Snapshot(ctx context.Context) (store.Snapshot, error) {
	s, err := db.snapshot(ctx)
	if err != nil {
		return nil, fmt.Errorf("snapshot: %w", db.file.FailRead(err))
	}
	return s, nil
}

func (db *DB) snapshot(ctx context.Context) (*snapshot, error) {
	c, err := db.file.Inside.Get(ctx)
	if err != nil {
		return nil, err
	}
	s := &snapshot{
		db: db, c: c, reading: Reading{Caller: dbfile.CallerName()}, writers: map[int64]record.Incarnation{},
	}
	err = s.begin(ctx)
	if err == nil {
		err = db.feed.reach(ctx, s.pos)
	}
	if err != nil {
		s.end(err)
		return nil, err
	}
	s.reading.GiveWay = s.giveWay
	if s.done, err = db.file.Readers.Add(s.reading, func() { s.end(store.ErrClosed) }); err != nil {
		s.end(err)
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last()
	return s, nil
}

// begin begins the transaction, and finds the tables of its schema version. A new version is
// published right after its commit, so the transaction may see it a moment earlier.
func (s *snapshot) begin(ctx context.Context) error {
	for {
		if err := s.c.Exec("BEGIN"); err != nil {
			return err
		}
		at, err := value(s.c, valueSchema)
		if err != nil {
			return err
		}
		if s.tables = s.db.tables(); s.tables.At == at {
			if s.c.At != at {
				s.c.ForgetStatements()
				s.c.At = at
			}
			return s.place()
		}
		if err := s.c.Exec("ROLLBACK"); err != nil {
			return err
		}
		if err := backoff.Wait(ctx, time.Millisecond); err != nil {
			return err
		}
	}
}

// place finds the position of the snapshot in the feed.
func (s *snapshot) place() error {
	r, err := s.c.Row(`SELECT boot, bits, max(start, (SELECT coalesce(max(n), 0) FROM _fb_log)) FROM _fb_local_boots ORDER BY id DESC LIMIT 1`)
	if err == nil && r == nil {
		err = fmt.Errorf("%w: its table of this node's starts (_fb_local_boots) is empty", ErrDamaged)
	}
	if err == nil {
		s.pos = store.Position{Node: s.db.cfg.Node, Boot: uint64(r[0].Int), Bits: uint64(r[1].Int), Sequence: uint64(r[2].Int)}
	}
	return err
}

// read calls fn with the connection, unless the snapshot has ended.
func (s *snapshot) read(fn func(ctx context.Context, c *dbfile.Conn) error) error {
	s.mu.Lock()
	c, why, deadline := s.c, s.why, s.deadline
	if s.answers {
		deadline = time.Now().Add(s.db.cfg.Limits.Pin)
	}
	if why == nil {
		s.users++
	}
	s.mu.Unlock()
	if why != nil {
		return why
	}
	defer s.leave(1, nil)
	ctx, stop := context.WithDeadline(context.Background(), deadline)
	defer stop()
	err := fn(ctx, c)
	if err != nil && ctx.Err() != nil {
		return s.expired()
	}
	return s.db.file.FailRead(err)
}

// end refuses further calls, and ends the transaction once those in progress are over.
func (s *snapshot) end(why error) { s.leave(0, why) }

func (s *snapshot) leave(users int, why error) {
	s.mu.Lock()
	s.users -= users
	if s.why == nil {
		s.why = why
	}
	c := s.c
	if s.users > 0 || s.why == nil {
		c = nil
	} else {
		s.c = nil
	}
	s.mu.Unlock()
	if c == nil {
		return
	}
	if !c.Driver.AutoCommit() {
		_ = c.Exec("ROLLBACK") // a read transaction has nothing to lose
	}
	s.db.file.Inside.Put(c)
}

// last starts the timer that ends the snapshot. The caller holds mu.
func (s *snapshot) last() {
	pin := s.db.cfg.Limits.Pin
	s.deadline, s.timer = time.Now().Add(pin), time.AfterFunc(pin, s.expire)
}

func (s *snapshot) expire() {
	s.mu.Lock()
	over, goesOn := s.why != nil, s.answers && !s.db.file.Log.Paused()
	if goesOn && !over {
		s.last()
	}
	s.mu.Unlock()
	if over || goesOn {
		return
	}
	err := s.expired()
	s.db.cfg.Logger.Warn("closed a database snapshot that was open for too long", "caller", s.reading.Caller, "err", err)
	s.end(err)
}

var errGaveWay = errors.New("the snapshot was closed, because the write-ahead log was filling the disk")

// giveWay ends a snapshot that answers a peer. The peer asks again.
func (s *snapshot) giveWay() {
	s.mu.Lock()
	answers := s.answers
	s.mu.Unlock()
	if answers {
		s.end(errGaveWay)
	}
}

func (s *snapshot) Close() error {
	s.end(store.ErrClosed)
	s.mu.Lock()
	s.timer.Stop()
	s.mu.Unlock()
	s.done()
	return nil
}

func (s *snapshot) Position() store.Position { return s.pos }

// Received implements [store.Snapshot].
func (s *snapshot) Received() (have record.Received, err error) {
	err = s.read(func(_ context.Context, c *dbfile.Conn) error {
		st, err := loadState(c)
		if err == nil {
			have = st.have
		}
		return err
	})
	return have, err
}

// writer returns the incarnation with a number.
func (s *snapshot) writer(c *dbfile.Conn, id int64) (record.Incarnation, error) {
	w, known := s.writers[id]
	if known {
		return w, nil
	}
	r, err := c.Row(`SELECT node, boot, bits FROM _fb_writers WHERE id = ?`, id)
	if err != nil {
		return w, err
	}
	if r != nil {
		w = record.Incarnation{Node: record.Node(r[0].Data), Boot: uint64(r[1].Int), Bits: uint64(r[2].Int)}
	}
	s.writers[id] = w
	return w, nil
}

func (s *snapshot) Tables() []schema.Table { return slices.Clone(s.tables.Shown) }

func (s *snapshot) Scan(name string, key []record.Value, fn func(store.Row, record.Position, int64) error) error {
	t := s.tables.ByName[name]
	if t == nil || t.Kind == 0 {
		return fmt.Errorf("table %s is unknown", name)
	}
	if len(key) > len(t.Key) {
		return fmt.Errorf("table %s: the key prefix has %d values, but the key has only %d columns", name, len(key), len(t.Key))
	}
	return s.read(func(ctx context.Context, c *dbfile.Conn) error {
		tell := func(r []record.Value) error {
			if t.Kind == record.Owned {
				return fn(store.Row(r), record.Position{}, 0)
			}
			var side stored
			readMetadata(t, r, &side)
			var at record.Position
			w, err := s.writer(c, side.incarnation)
			if err != nil {
				return err
			}
			if w.Node != "" {
				at = record.Position{Incarnation: w, Sequence: side.sequence}
			}
			return fn(store.Row(r[layout.MetaWidth:]), at, side.wall)
		}
		if len(key) < len(t.Key) {
			return c.Rows(ctx, t.Scan(len(key), true), dbfile.ToDriver(key), tell)
		}
		// A single row needs no interruption, so this uses the faster call.
		r, err := c.Get(t.GetWithMetadata, key)
		if err != nil || r == nil {
			return err
		}
		return tell(r)
	})
}

func (s *snapshot) Withheld() ([]store.Withheld, error) {
	var out []store.Withheld
	err := s.read(func(ctx context.Context, c *dbfile.Conn) error {
		return c.Rows(ctx, sqlWithheldAll, nil, func(r []record.Value) error {
			h := readWithheld(r)
			w, err := s.writer(c, h.incarnation)
			if err == nil {
				out = append(out, s.db.listed(h, record.Position{Incarnation: w, Sequence: h.sequence}))
			}
			return err
		})
	})
	return out, err
}
