package dbfile

import (
	"errors"
	"time"

	"github.com/mattn/go-sqlite3"
)

// remembered is how long a failed write or a slow fsync is reported if no write follows it. An
// idle database would otherwise report it for ever.
const remembered = 15 * time.Second

// writeFailure is a write that the disk refused.
type writeFailure struct {
	err error
	at  time.Time
}

// recordWriteError remembers an error that says that the disk is full, read-only or broken.
func (f *File) recordWriteError(err error) {
	e, ok := errors.AsType[sqlite3.Error](err)
	if ok && (e.Code == sqlite3.ErrFull || e.Code == sqlite3.ErrIoErr || e.Code == sqlite3.ErrReadonly) {
		f.refused.Store(&writeFailure{e, time.Now()})
	}
}

// Committed must be called after each commit that succeeded.
func (f *File) Committed() { f.refused.Store(nil) }

// WriteError returns why the disk refused the latest write, or nil.
func (f *File) WriteError() error {
	if w := f.refused.Load(); w != nil && time.Since(w.at) < remembered {
		return w.err
	}
	return f.Failed()
}
