package dbfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
)

// ErrGone says that somebody removed or replaced the files of an open database. SQLite would go on
// writing to files that no longer have a name. So the process must end, and the next one opens the
// files that are there.
var ErrGone = errors.New("the database file was removed or replaced while it was open")

// goneEvery is how often the files are checked. Writes that are acknowledged in between are lost
// on this disk, but peers have received them.
const goneEvery = time.Second

// MustEnd reports whether the process has to end and start again after err.
func MustEnd(err error) bool {
	return errors.Is(err, ErrDamaged) || errors.Is(err, ErrFsync) || errors.Is(err, ErrGone)
}

// files are the files of an open database, by path.
type files map[string]os.FileInfo

// Opened remembers the files of the open database, for StayInPlace.
func (f *File) Opened() error {
	found := files{}
	for _, p := range []string{f.cfg.Path, f.cfg.Path + "-wal"} {
		info, err := os.Stat(p)
		if err != nil {
			return fmt.Errorf("stat the open database files: %w", err)
		}
		found[p] = info
	}
	f.opened = found
	return nil
}

// check returns [ErrGone] if a file was removed or replaced. It ignores other errors.
func (f files) check() error {
	for path, was := range f {
		switch now, err := os.Stat(path); {
		case errors.Is(err, fs.ErrNotExist):
			return fmt.Errorf("%w: %s no longer exists", ErrGone, path)
		case err == nil && !os.SameFile(was, now):
			return fmt.Errorf("%w: %s is now a different file", ErrGone, path)
		}
	}
	return nil
}

// StayInPlace checks the files regularly, and calls Fail if one was removed or replaced. It
// returns when the file has failed or stops.
func (f *File) StayInPlace() {
	for {
		select {
		case <-f.stopped:
			return
		case <-f.broke:
			return
		case <-beat.Next(goneEvery):
			if err := f.opened.check(); err != nil {
				_ = f.Fail(err) // which logs it
			}
		}
	}
}
