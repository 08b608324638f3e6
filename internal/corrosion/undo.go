package corrosion

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

// Limits of the undo file. A full one becomes FILE.1, that becomes FILE.2, and so on.
const (
	undoBytes = 64 << 20
	undoFiles = 16
)

// undoFile holds the rows that a follower has deleted or a sweep has overwritten, one savedRow a line.
// Several goroutines and processes may append to it.
type undoFile struct {
	path  string
	limit int64 // in bytes

	cause     string              // for savedRow.By
	restoring map[key]restoredRow // the rows that a restore is about to write; otherwise nil
}

// The values of savedRow.By.
const (
	byStream   = "stream"
	byHandover = "handover"
	byRestore  = "restore"
)

// by returns the file for lines with the given cause.
func (u undoFile) by(cause string) undoFile {
	u.cause = cause
	return u
}

// errUnsaved says that the undo file cannot be written.
var errUnsaved = errors.New("save rows before replacing them")

// savedRow is a line of the undo file.
type savedRow struct {
	Time  string                     `json:"time"`
	By    string                     `json:"by,omitempty"` // empty for a sweep
	Side  string                     `json:"side"`         // "corrosion" or "firebreak"
	Table string                     `json:"table"`        // as that side calls it
	Row   map[string]json.RawMessage `json:"row"`
}

func sideName(db database) string { return schema.Lower(db.String()) }

// save appends rows of a table with all their stored columns, also those that are not copied.
func (u undoFile) save(ctx context.Context, t *table, keys []key) error {
	if len(keys) == 0 {
		return nil
	}
	whole := &table{db: t.db, definition: t.definition, columns: slices.Clone(t.columns[:t.keys]), keys: t.keys}
	for _, c := range t.definition.columns {
		if !c.generated && !t.definition.inKey(c.name) {
			whole.columns = append(whole.columns, c.name)
		}
	}
	rows, err := whole.lookup(ctx, keys)
	if err != nil {
		return err
	}
	var lines []byte
	for _, k := range slices.Sorted(maps.Keys(rows)) {
		saved := savedRow{Time: time.Now().UTC().Format(time.RFC3339), By: u.cause, Side: sideName(t.db), Table: t.definition.name, Row: map[string]json.RawMessage{}}
		for i, name := range whole.columns {
			saved.Row[name] = sqlvalue.AppendJSON(nil, rows[k].cells[i])
		}
		if next, ok := u.restoring[k]; ok && !next.changes(whole.columns, rows[k].cells) {
			continue
		}
		line, err := json.Marshal(saved)
		if err != nil {
			return err
		}
		lines = append(append(lines, line...), '\n')
	}
	if len(lines) == 0 {
		return nil
	}
	if err := u.append(lines); err != nil {
		return fmt.Errorf("%w: %w: give a writable file with --undo-file", errUnsaved, err)
	}
	return nil
}

// append returns when the lines are on the disk.
func (u undoFile) append(lines []byte) error {
	if u.path == "" {
		return errors.New("found neither a home directory nor a temporary directory")
	}
	if err := os.MkdirAll(filepath.Dir(u.path), 0o700); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(u.path))
	if err != nil {
		return err
	}
	defer dir.Close() // releases the lock
	if err := unix.Flock(int(dir.Fd()), unix.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", dir.Name(), err)
	}
	if err := u.rotate(); err != nil {
		return err
	}
	f, err := os.OpenFile(u.path, os.O_RDWR|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if endsInsideLine(f) {
		lines = append([]byte("\n"), lines...)
	}
	_, err = f.Write(lines)
	return errors.Join(err, f.Sync(), f.Close(), dir.Sync())
}

// endsInsideLine reports whether a crash or a full disk has cut the last line.
func endsInsideLine(f *os.File) bool {
	info, err := f.Stat()
	if err != nil {
		return true
	}
	var last [1]byte
	n, _ := f.ReadAt(last[:], info.Size()-1) // an empty file has no last byte
	return n == 1 && last[0] != '\n'
}

func (u undoFile) rotate() error {
	if info, err := os.Stat(u.path); err != nil || info.Size() < u.limit {
		return nil // opening the file reports the error
	}
	for i := undoFiles - 1; i > 1; i-- {
		err := os.Rename(fmt.Sprintf("%s.%d", u.path, i-1), fmt.Sprintf("%s.%d", u.path, i))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return os.Rename(u.path, u.path+".1")
}
