package dbfile

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile/native"
)

// Pool keeps read-only connections open. It opens a new one only if all others are in use, because
// a new connection first reads the whole schema.
type Pool struct {
	idle chan *Conn
	room chan struct{} // one token for each connection that may still be opened
	open func() (*Conn, error)

	closed atomic.Bool
}

// NewPool returns a pool of at most n connections.
func NewPool(n int, open func() (*Conn, error)) *Pool {
	p := &Pool{idle: make(chan *Conn, n), room: make(chan struct{}, n), open: open}
	for range n {
		p.Put(nil)
	}
	return p
}

// Get returns a connection, and waits while all are in use. Give it back with Put.
func (p *Pool) Get(ctx context.Context) (*Conn, error) {
	c, err := p.take(ctx)
	if err != nil {
		return nil, err
	}
	if p.closed.Load() {
		p.Put(c)
		return nil, store.ErrClosed
	}
	if c != nil {
		return c, nil
	}
	if c, err = p.open(); err != nil {
		p.Put(nil)
		return nil, err
	}
	return c, nil
}

// take returns an idle connection, or nil if the caller may open a new one.
func (p *Pool) take(ctx context.Context) (*Conn, error) {
	select {
	case c := <-p.idle:
		return c, nil
	default:
	}
	select {
	case c := <-p.idle:
		return c, nil
	case <-p.room:
		return nil, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Put gives a connection back. Nil stands for one that was closed, or not opened.
func (p *Pool) Put(c *Conn) {
	if c == nil {
		p.room <- struct{}{}
		return
	}
	p.idle <- c
}

// Shrink closes one idle connection, unless it is the only one. Called regularly, it frees the
// caches of the connections that a burst of reads has opened.
func (p *Pool) Shrink() error {
	if len(p.idle) < 2 {
		return nil
	}
	select {
	case c := <-p.idle:
		defer p.Put(nil)
		return c.Close()
	default:
		return nil
	}
}

// Busy returns how many connections are in use.
func (p *Pool) Busy() int { return cap(p.room) - len(p.room) - len(p.idle) }

// Close waits until all connections have been given back, and closes them.
func (p *Pool) Close() error {
	p.closed.Store(true)
	var errs []error
	for range cap(p.room) {
		if c, _ := p.take(context.Background()); c != nil {
			errs = append(errs, c.Close())
		}
	}
	for range cap(p.room) {
		p.Put(nil)
	}
	return errors.Join(errs...)
}

// OpenReader opens a read-only connection. If guarded is set, it is for statements of users, which
// may use at most most bytes of temporary files.
func OpenReader(path string, most int64, guarded bool) (*Conn, error) {
	var temp native.Temp
	var vfs string
	var err error
	if guarded {
		if temp, err = native.NewTemp(most); err != nil {
			return nil, err
		}
		vfs = temp.Name()
	}
	c, err := openVia(path, "ro", vfs)
	if err != nil {
		temp.Free()
		return nil, err
	}
	c.Temp = temp
	// Large sorts and temporary tables go to files, whose size is limited, rather than to memory.
	if err := c.Script("PRAGMA query_only = ON; PRAGMA cache_size = -4096; PRAGMA temp_store = FILE; PRAGMA trusted_schema = OFF"); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	if guarded {
		// Triggers call a function that only the writing connection has. Without this, EXPLAIN of
		// a write could not be prepared.
		if err := errors.Join(native.Triggers(c.Handle, false), native.ObeyHeapLimit(c.Handle)); err != nil {
			return nil, errors.Join(err, c.Close())
		}
		c.LimitUser()
		c.Guard = NewGuard(c, true)
	}
	return c, nil
}

// With calls fn with a connection of the pool.
func (p *Pool) With(ctx context.Context, fn func(*Conn) error) error {
	c, err := p.Get(ctx)
	if err != nil {
		return err
	}
	defer p.Put(c)
	return fn(c)
}
