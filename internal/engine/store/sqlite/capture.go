package sqlite

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile/native"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
)

// capture records which rows a local transaction touches, and how they were before. For users'
// SQL, triggers call the SQL functions _fb_capture and _fb_touch of the writing connection. It
// belongs to the holder of the write lock.
type capture struct {
	state   native.State
	tables  func() *layout.TableSet
	touched map[touchKey]*touch
	size    int // of the touched rows as they were before, in bytes

	savepoints []Savepoint // of a Transaction, oldest first
	undo       []undoEntry // changes of touched since the first savepoint

	any  native.Stmt  // a statement of the connection, to reach it by
	last record.Value // last integer key that the current statement has inserted; NULL for none
}

type touchKey struct {
	table string
	key   record.Key
}

// touch is a row that a transaction has touched.
type touch struct {
	touchKey
	cols  []record.Value // key columns
	old   store.Row      // row before the transaction; nil if there was none
	more  record.Key     // key of the row from which it has its cells of unknown columns; empty for none
	now   store.Row      // row after the transaction, if known is set; nil if there is none
	known bool
}

// start begins a transaction. Sql turns the triggers on.
func (c *capture) start(sql bool) {
	c.state.Set(sql)
	c.touched, c.size = map[touchKey]*touch{}, 0
}

// stop ends the transaction, and returns the touched rows by table and key.
func (c *capture) stop() []*touch {
	out := make([]*touch, 0, len(c.touched))
	for _, t := range c.touched {
		out = append(out, t)
	}
	c.state.Set(false)
	_, _ = c.state.Calls(nothing) // discards what a failed statement has left
	c.touched = nil
	c.savepoints = nil
	c.undo = nil
	slices.SortFunc(out, func(a, b *touch) int {
		if n := strings.Compare(a.table, b.table); n != 0 {
			return n
		}
		return strings.Compare(string(a.key), string(b.key))
	})
	return out
}

func nothing([]record.Value) error { return nil }

// register adds the SQL functions to the writing connection.
func (c *capture) register(cn *dbfile.Conn) (err error) {
	cn.State, err = native.Attach(cn.Handle, "_fb_capture", "_fb_touch", 2*store.MaxBytes) // the calls have more than the rows
	c.state, c.any = cn.State, cn.Handle
	return cmp.Or(err, native.ObeyHeapLimit(cn.Handle))
}

// setRowID sets the result of last_insert_rowid(). SQLite would return that of an internal table.
func (c *capture) setRowID(id int64) { native.SetRowID(c.any, id) }

// read handles the calls that triggers have made during one statement. Failed is the error of the
// statement.
func (c *capture) read(failed error) error {
	c.last = record.Value{}
	over, err := c.state.Calls(func(args []record.Value) error {
		if failed != nil {
			return nil
		}
		return c.touch(args)
	})
	if over {
		return store.ErrTooManyBytes
	}
	if c.last.Type == record.Integer {
		c.setRowID(c.last.Int)
	}
	return cmp.Or(failed, err)
}

// touch handles one call of a trigger. Its arguments are table and operation, then: for an insert
// the key, for a delete the old row, for an update the old row and the new key.
func (c *capture) touch(args []record.Value) error {
	var t *layout.Table
	if len(args) > 1 {
		t = c.tables().ByName[args[0].Data]
	}
	if t == nil {
		return fmt.Errorf("cannot write to a table that this node does not know")
	}
	op, vals := args[1].Data, args[2:]
	n, width := len(t.Key), t.Width()
	switch {
	case op == "insert" && len(vals) == n:
		if t.IntegerKey() {
			c.last = vals[0]
		}
		return c.moved(t, nil, vals)
	case op == "delete" && len(vals) == width:
		return c.moved(t, vals, nil)
	case op == "update" && len(vals) == width+n:
		return c.moved(t, vals[:width], vals[width:])
	}
	return fmt.Errorf("table %s: invalid call of the internal function that records changes", t.Name)
}

// moved records that the row old now has the key to. Old is nil for a new row, and to is nil for a
// deleted one. Cells of unknown columns move with the row.
func (c *capture) moved(t *layout.Table, old, to []record.Value) error {
	n := len(t.Key)
	var from *touch
	var more record.Key
	if old != nil {
		var err error
		if from, err = c.add(t, old[:n], old); err != nil {
			return err
		}
		if to != nil && slices.EqualFunc(old[:n], to, record.Value.Equal) {
			return nil
		}
		from.more, more = "", from.more
	}
	if to == nil {
		return nil
	}
	x, err := c.add(t, to, nil)
	if err == nil {
		x.more = more
	}
	return err
}

func (c *capture) add(t *layout.Table, key, old []record.Value) (*touch, error) {
	if err := t.FitsKey(key); err != nil {
		return nil, err
	}
	k, err := record.EncodeKey(key...)
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", t.Name, err)
	}
	x, err := c.take(touchKey{t.Name, k}, key, old)
	if err == nil {
		x.known = false
	}
	return x, err
}

// take returns the touch of a row. Old is the row before, if this is the first touch.
func (c *capture) take(at touchKey, cols, old []record.Value) (*touch, error) {
	x := c.touched[at]
	first := x == nil
	if first {
		if len(c.touched) >= store.MaxRows {
			return nil, store.ErrTooManyRows
		}
		if c.size += max(len(at.key), sizeOfRow(old)); c.size > store.MaxBytes {
			return nil, store.ErrTooManyBytes
		}
		x = &touch{touchKey: at, cols: cols, old: old, more: at.key}
		c.touched[at] = x
	}
	if len(c.savepoints) > 0 {
		c.undo = append(c.undo, undoEntry{touch: x, more: x.more, first: first})
	}
	return x, nil
}

// sizeOfRow returns about how many bytes the values of a row have.
func sizeOfRow(row []record.Value) (size int) {
	for _, v := range row {
		size += max(len(v.Data), 8)
	}
	return size
}
