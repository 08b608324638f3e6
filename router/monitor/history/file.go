package history

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// File is the name of the history in the router's data directory.
const File = "history.jsonl"

const (
	asideSuffix = ".unreadable" // of a file that could not be read
	maxRead     = 128 << 20     // bytes; far above any file that a router writes
	maxNumber   = 1 << 52       // of a change; JavaScript is exact only up to 1<<53
)

// encode returns the record's line.
func (r record) encode() []byte {
	line, _ := json.Marshal(r) // cannot fail: it has only strings and finite numbers
	return append(line, '\n')
}

// readFile applies the file to s. A missing file is an empty one.
func readFile(path string, s *state) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > maxRead {
		return fmt.Errorf("file too large: %d bytes (limit %d)", info.Size(), maxRead)
	}
	return decode(io.LimitReader(f, maxRead), s)
}

// decode applies every valid line to s, and returns an error for the first that is not. A last
// line without its newline is no error: the router was killed while it wrote.
func decode(from io.Reader, s *state) (damage error) {
	lines := bufio.NewReader(from)
	for n := 1; ; n++ {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return damage
		}
		if err != nil {
			return err
		}
		var r record
		err = json.Unmarshal(line, &r)
		r.Change = cmp.Or(r.Change, r.Spill, r.PerApp)
		if err == nil && r.follows(s) {
			s.apply(r, len(line))
		} else if damage == nil {
			damage = fmt.Errorf("line %d is damaged", n)
		}
	}
}

// follows reports whether a record can be the next one of s.
func (r record) follows(s *state) bool {
	if c := r.Change; c != nil && (c.class() == "" || c.Number <= s.Number || c.Number > maxNumber) {
		return false
	}
	return r.Number <= maxNumber && (r.Opened == nil || r.Opened.ID != "" && r.Opened.IsProblem())
}

// putAside keeps an unreadable file for a person to look at, and records that.
func (l *Log) putAside(router string, damage error) {
	l.log.Warn("cannot read the whole history file", "path", l.path, "err", damage)
	text := fmt.Sprintf("could not read all of its history (%v)", damage)
	if err := os.Rename(l.path, l.path+asideSuffix); err == nil {
		text += "; the file was renamed to " + l.path + asideSuffix
	}
	l.Add(Change{What: "router", Name: router, Text: text})
}

// appendFile appends lines to the file. It fails if the file is missing.
func appendFile(path string, lines []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(lines)
	return errors.Join(err, f.Sync(), f.Close())
}

// replaceFile replaces the file atomically. The temporary file has a fixed name, so that kills
// leave at most one behind.
func replaceFile(path string, records []record) error {
	temporary := path + ".new"
	f, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	for _, r := range records {
		_, _ = w.Write(r.encode()) // Flush returns the error
	}
	if err = errors.Join(w.Flush(), f.Sync(), f.Close()); err == nil {
		err = os.Rename(temporary, path)
	}
	if err != nil {
		_ = os.Remove(temporary) // it would take space on a full disk
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
