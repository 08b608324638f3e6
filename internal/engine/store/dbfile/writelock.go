package dbfile

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/mattn/go-sqlite3"
)

// Where a transaction that writes holds its lock in the log's index. Source:
// https://www.sqlite.org/walformat.html#wal_locks
const writeLock = 120

// lockTries is how often a write tries to get SQLite's write lock, for 5 seconds each time.
const lockTries = 5

// BeginWrite begins a write transaction. A checkpoint of this process may hold SQLite's write lock
// for a moment, so it tries several times. If another program holds the lock, the error names it.
func (f *File) BeginWrite() error {
	for try := 1; ; try++ {
		err := f.Writer.Begin()
		if e, ok := errors.AsType[sqlite3.Error](err); !ok || e.Code != sqlite3.ErrBusy {
			return err
		}
		var names []string
		for _, pid := range lockers(f.cfg.Path+"-shm", writeLock, writeLock+1) {
			if parentOf(pid) != os.Getpid() {
				names = append(names, programOf(pid).String())
			}
		}
		switch {
		case len(names) > 0:
			return fmt.Errorf("%s holds the write lock of %s, but only this node may write to that file: stop that process: %w", strings.Join(names, ", "), f.cfg.Path, err)
		case try == lockTries:
			return fmt.Errorf("the write lock of %s is still held: `fuser -v %s-shm` lists the programs that have it open: %w", f.cfg.Path, f.cfg.Path, err)
		}
	}
}

// parentOf returns the parent of a process; zero if it is unknown.
func parentOf(pid int) (parent int) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	// The name of the program comes first, in parentheses, and may contain any character.
	_, _ = fmt.Sscanf(string(stat[strings.LastIndexByte(string(stat), ')')+1:]), " %c %d", new(rune), &parent)
	return parent
}
