package dbfile

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/mattn/go-sqlite3"
	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/host/system/mount"
)

// ErrDamaged says that the content of the file is not what was written to it.
var ErrDamaged = errors.New("database file is damaged")

// ErrFsync says that an fsync failed. It is unknown then which commits are on the disk, and
// another fsync would wrongly succeed. So the process must end, and the next one reads what the
// disk has.
var ErrFsync = errors.New("the disk did not confirm a write (fsync)")

// maxAside is how many damaged files are kept. If there are more, the disk is probably bad, and a
// person has to look at it.
const maxAside = 3

// roomToOpen is the free disk space in bytes that a start needs. SQLite maps the index of its log
// into memory, and if the disk is full, a write to that ends the process without an error message.
const roomToOpen = 1 << 20

// Classify returns what an error of SQLite says about the file: ErrDamaged, ErrFsync, or nil.
func Classify(err error) error {
	if MustEnd(err) {
		return nil // it was classified before
	}
	e, ok := errors.AsType[sqlite3.Error](err)
	if !ok {
		return nil
	}
	switch {
	case e.ExtendedCode == sqlite3.ErrIoErrFsync || e.ExtendedCode == sqlite3.ErrIoErrDirFsync:
		return ErrFsync
	case e.ExtendedCode == sqlite3.ErrCorruptVTab:
		return nil // only virtual tables report this
	case e.Code == sqlite3.ErrCorrupt || e.Code == sqlite3.ErrNotADB:
		return ErrDamaged
	}
	return nil
}

// damageNote returns the path of the file in which noteDamage writes.
func damageNote(path string) string { return path + ".damaged" }

// noteDamage writes the error into a file for the next start, which may not notice the damage by
// itself.
func (f *File) noteDamage(why error) {
	if err := os.WriteFile(damageNote(f.cfg.Path), []byte(why.Error()+"\n"), 0o644); err != nil {
		f.cfg.Logger.Warn("cannot record the database damage for the next start", "err", err)
	}
}

// Check returns what is known to be wrong with the file before SQLite opens it. No connection of
// this process may have it open: see [FileLock].
func (f *File) Check() error {
	cfg := f.cfg
	if free := mount.SpaceOf(filepath.Dir(cfg.Path)).Free; free < roomToOpen {
		return fmt.Errorf("the disk is full: starting needs %d bytes, but only %d are free: %w", roomToOpen, free, unix.ENOSPC)
	}
	why, err := os.ReadFile(damageNote(cfg.Path))
	if err == nil {
		return fmt.Errorf("%w: the previous run reported: %s", ErrDamaged, strings.TrimSpace(string(why)))
	}
	if err := DropForeignLog(cfg.Path); err != nil {
		return err
	}
	lost, err := checkLog(cfg.Path)
	if err == nil && lost > 0 {
		cfg.Logger.Warn("the write-ahead log is truncated: the last commits are lost from this disk", "path", cfg.Path, "pages", lost)
	}
	return err
}

// SetAside renames a damaged database, so that the node can start with an empty one and a person
// can look at the old one. It returns the new name.
func SetAside(path string, now time.Time) (string, error) {
	had, err := filepath.Glob(path + ".aside-*[0-9Z]")
	if err != nil {
		return "", err
	}
	if len(had) >= maxAside {
		return "", fmt.Errorf("%d damaged database files were already set aside in %s: check the disk, then remove them", len(had), filepath.Dir(path))
	}
	to := path + ".aside-" + now.UTC().Format("20060102T150405.000Z")
	for _, part := range []string{"-wal", "-shm", ""} {
		if err := os.Rename(path+part, to+part); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("set the damaged database aside: %w", err)
		}
	}
	if err := os.Remove(damageNote(path)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("set the damaged database aside: %w", err)
	}
	return to, nil
}

// QuickCheck runs SQLite's quick_check on a table and its indexes, or on the whole file if name is
// empty.
func QuickCheck(ctx context.Context, c *Conn, name string) error {
	sql := "PRAGMA quick_check(1)"
	if name != "" {
		sql = "PRAGMA quick_check(" + schema.Quote(name) + ")"
	}
	return c.Rows(ctx, sql, nil, func(r []record.Value) error {
		if r[0].Data != "ok" {
			return fmt.Errorf("%w: %s", ErrDamaged, r[0].Data)
		}
		return nil
	})
}

// TableNames returns the names of all tables, in lower case.
func TableNames(ctx context.Context, c *Conn) (map[string]bool, error) {
	names := map[string]bool{}
	err := c.Rows(ctx, `SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite\_%' ESCAPE '\'`, nil, func(r []record.Value) error {
		names[schema.Lower(r[0].Data)] = true
		return nil
	})
	return names, err
}
