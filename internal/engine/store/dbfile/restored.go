package dbfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// A restored file has no log. But beside it may be the log of the database that it replaces,
// and SQLite would copy the pages of that log into it. So restored files are marked in their
// header, and a node that opens a marked file first renames the log.

// restoredMark is the user_version of a file that was restored or copied, until a node opens it.
const restoredMark = 0x46426c6f

// Places in the header: https://www.sqlite.org/fileformat2.html
const (
	writeVersionAt = 18 // 1, or 2 for a database in WAL mode
	userVersionAt  = 60
)

// DropForeignLog renames the log beside a restored file. No connection may have the file open.
func DropForeignLog(path string) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer f.Close()
	var b [userVersionAt + 4]byte
	if _, err := f.ReadAt(b[:], 0); errors.Is(err, io.EOF) {
		return nil
	} else if err != nil {
		return err
	}
	if binary.BigEndian.Uint32(b[userVersionAt:]) != restoredMark || b[writeVersionAt] != 1 {
		return nil // in WAL mode the log is its own: a program that does not know the mark has opened the file
	}
	return LeaveLog(path)
}

// LeaveLog renames the log that a database has left at path. A new database there would take it
// for its own.
func LeaveLog(path string) error {
	for _, part := range []string{"-wal", "-shm"} {
		if err := os.Rename(path+part, path+part+".left"); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("move aside the write-ahead log of an earlier database: %w", err)
		}
	}
	return nil
}

// MarkRestored marks a restored file, and removes its log. No other connection may have the file
// open.
func (c *Conn) MarkRestored() error {
	return c.Script(fmt.Sprintf("PRAGMA user_version = %d; PRAGMA wal_checkpoint(TRUNCATE); PRAGMA journal_mode = DELETE", restoredMark))
}

// UnmarkRestored removes the mark before the first write.
func (c *Conn) UnmarkRestored() error {
	v, err := c.Row("PRAGMA user_version")
	if err != nil || v[0].Int != restoredMark {
		return err
	}
	return c.Script("PRAGMA synchronous = FULL; PRAGMA user_version = 0")
}
