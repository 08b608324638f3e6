package sqlite

import (
	"context"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
)

// tx implements store.Tx. Its methods record which rows they touch, so they need no triggers.
type tx struct {
	*work
	sql  bool // it runs a user's statements
	done bool

	admission *admission
	maxPages  int64 // to which users' statements may grow the file; zero until that is measured
}

// table returns a table, and checks that a call has between least and most values. For both, -1
// stands for the number of key columns. If most is zero, the call needs a whole row.
func (x *tx) table(name string, width, least, most int) (*layout.Table, error) {
	t := x.db.tables().ByName[name]
	switch {
	case x.done:
		return nil, fmt.Errorf("table %s: the transaction has already finished", name)
	case t == nil:
		return nil, fmt.Errorf("table %s is unknown", name)
	}
	if most < 0 {
		most = len(t.Key)
	}
	if least < 0 {
		least = len(t.Key)
	}
	if most == 0 {
		least, most = t.Width(), t.Width()
	}
	if width < least || width > most {
		return nil, fmt.Errorf("table %s: %d values, want %d", name, width, most)
	}
	return t, nil
}

func (x *tx) Get(name string, key ...record.Value) (store.Row, bool, error) {
	t, err := x.table(name, len(key), -1, -1)
	if err != nil {
		return nil, false, err
	}
	row, err := x.c.Get(t.GetRow, key)
	return row, row != nil, err
}

// Scan reads all rows before it calls fn, so that fn may change them.
func (x *tx) Scan(name string, key []record.Value, fn func(store.Row) error) error {
	t, err := x.table(name, len(key), 0, -1)
	if err != nil {
		return err
	}
	rows, err := x.c.All(context.Background(), t.Scan(len(key), false), key...)
	for _, r := range rows {
		if err != nil {
			break
		}
		err = fn(r)
	}
	return err
}

func (x *tx) Put(name string, row store.Row) error {
	t, err := x.table(name, len(row), 0, 0)
	if err != nil {
		return err
	}
	if err = x.put(t, row); err != nil {
		return fmt.Errorf("table %s: put %v: %w", name, row[:len(t.Key)], err)
	}
	return nil
}

func (x *tx) put(t *layout.Table, row store.Row) error {
	if t.Kind == 0 {
		return x.c.Write(t.Upsert, row)
	}
	at, err := x.touch(t, row[:len(t.Key)], true)
	if err != nil {
		return err
	}
	at.now, at.known = append(slices.Clone(at.cols), row[len(t.Key):]...), true
	for i := range t.Stored {
		if c := &t.Stored[i]; !layout.SurelyKept(c.Affinity, row[c.At]) {
			at.known = false
		}
	}
	sql := t.Replace
	if sql == "" || t.Missing(row) != "" {
		sql = t.Upsert
	}
	if err = x.c.Write(sql, row); err != nil {
		at.known = false // the caller may continue after the error, and the row is as it was
	}
	return err
}

func (x *tx) Delete(name string, key ...record.Value) error {
	t, err := x.table(name, len(key), -1, -1)
	if err != nil {
		return err
	}
	if t.Kind != 0 {
		var at *touch
		if at, err = x.touch(t, key, false); err == nil && at == nil {
			return nil
		}
		if err == nil {
			at.now, at.known, at.more = nil, true, ""
		}
	}
	if err == nil {
		err = x.c.Write(t.Remove, key)
	}
	if err != nil {
		return fmt.Errorf("table %s: delete %v: %w", name, key, err)
	}
	return nil
}

// touch records that a row is about to change. If there is no row and makes is false, it returns
// nil.
func (x *tx) touch(t *layout.Table, key []record.Value, makes bool) (*touch, error) {
	cols := make([]record.Value, len(key))
	for i, v := range key {
		var err error
		if cols[i], err = converted(x.c, t.Keys[i], v); err != nil {
			return nil, err
		}
	}
	if err := t.FitsKey(cols); err != nil {
		return nil, err
	}
	k, err := record.EncodeKey(cols...)
	if err != nil {
		return nil, err
	}
	if at := x.db.writer.capture.touched[touchKey{t.Name, k}]; at != nil {
		return at, nil
	}
	old, err := x.c.Get(t.GetRow, cols)
	if err != nil || old == nil && !makes {
		return nil, err
	}
	return x.db.writer.capture.take(touchKey{t.Name, k}, cols, old)
}
