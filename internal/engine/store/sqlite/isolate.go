package sqlite

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"runtime/debug"

	"github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// panicError is a panic during a merge.
type panicError struct {
	what  string
	stack []byte
}

func (e *panicError) Error() string { return "panic: " + e.what }

// catchPanic calls fn, and returns a panic as an error. The caller rolls back what fn did.
func catchPanic(fn func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			what := fmt.Sprint(p)
			err = &panicError{what[:min(len(what), 200)], debug.Stack()}
		}
	}()
	return fn()
}

// isStoreError reports whether an error is due to the disk, the memory or the state of the store.
// Any other error is due to the records that were merged.
func isStoreError(err error) bool {
	var path *fs.PathError
	if errors.Is(err, store.ErrClosed) || errors.Is(err, dbfile.ErrUndone) || errors.As(err, &path) {
		return true
	}
	e, ok := errors.AsType[sqlite3.Error](err)
	if !ok {
		return false
	}
	switch e.Code {
	case sqlite3.ErrConstraint, sqlite3.ErrMismatch, sqlite3.ErrTooBig, sqlite3.ErrError, sqlite3.ErrRange:
		return false
	}
	return true
}

// refusalOf returns why a record is withheld after err made its merge fail.
func (w *work) refusalOf(r *rowWrite, err error) refusal {
	var p *panicError
	if !errors.As(err, &p) {
		return refusal{store.ReasonConstraint, err.Error()}
	}
	w.db.cfg.Logger.Error("applying a record caused a panic; the record is withheld (kept, but not applied to its table)", "writer", r.from.at.Incarnation.String(), "version", uint64(r.from.at.Sequence), "err", p.what, "stack", string(p.stack))
	return refusal{store.ReasonPanic, err.Error()}
}

// mergeCarefully merges each record in a savepoint of its own. It withholds the records that fail,
// and merges the others.
func (w *work) mergeCarefully(writes []rowWrite) error {
	for i := range writes {
		if err := w.mergeAlone(&writes[i]); err != nil {
			return err
		}
	}
	return nil
}

// mergeAlone merges one record. If that fails, or has ended the process before, it withholds the
// record.
func (w *work) mergeAlone(r *rowWrite) error {
	hash := w.db.merger.hasher.Hash(r.Record, r.from.at)
	crashes := w.db.merger.suspects.crashes[hash]
	if crashes >= maxCrashes {
		r.refusal = refusal{store.ReasonCrash, fmt.Sprintf("the process crashed %d times while applying only this record", crashes)}
		return w.attempt(r)
	}
	w.db.merger.intents.addAlone(hash)
	err := w.attempt(r)
	if err == nil && crashes > 0 {
		delete(w.db.merger.suspects.crashes, hash)
		err = w.c.Exec(sqlDropCrash, hash[:])
	}
	if err == nil || isStoreError(err) {
		return err
	}
	r.refusal = w.refusalOf(r, err)
	return w.attempt(r)
}

// attempt merges one record in a savepoint, which it rolls back after an error or a panic.
func (w *work) attempt(r *rowWrite) error {
	alone := []rowWrite{*r}
	err := w.inSavepoint(func() error { return w.merge(alone) })
	if err == nil {
		r.verdict = alone[0].verdict
	}
	return err
}

// inSavepoint calls fn in a savepoint, which it rolls back after an error or a panic.
func (w *work) inSavepoint(fn func() error) error {
	if err := w.c.Exec("SAVEPOINT _fb_one"); err != nil {
		return err
	}
	changes, withheld, withheldBytes := len(w.changes), w.st.withheld, maps.Clone(w.st.withheldBytes)
	if err := catchPanic(fn); err != nil {
		w.changes, w.st.withheld, w.st.withheldBytes = w.changes[:changes], withheld, withheldBytes
		if w.c.Driver.AutoCommit() {
			return err // SQLite has rolled back the whole transaction
		}
		return errors.Join(err, w.c.Script("ROLLBACK TO _fb_one; RELEASE _fb_one"))
	}
	return w.c.Exec("RELEASE _fb_one")
}
