package sqlite

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/host/system/mount"
)

// Users' statements leave a reserve of disk space to deletes, machines and peers' rows. It has half
// the size of the file within these limits in bytes, and at most a third of the disk.
const (
	minReserve = 8 << 20
	maxReserve = 64 << 20
	ampleRoom  = 512 << 20 // free bytes from which on no transaction can reach the reserve
	pageSize   = 4096
)

// ErrNearlyFull refuses a statement that would grow the database into the reserve.
var ErrNearlyFull = errors.New("the disk is nearly full, and the rest is kept for deletes and machines' health: " +
	"DELETE rows, free some space, or write fewer rows at once")

// limitSpace runs a user's statement within the limits of memory and disk. A statement may always use
// the free pages of the file, so deleting rows makes room.
func (x *tx) limitSpace(s Statement, run func() error) error {
	memory := 2 * x.db.cfg.Limits.Memory // SQLite also keeps the pages that it may have to restore
	if x.db.file.Log.Room() > ampleRoom || deletes(s) {
		return limitMemory(memory, run)
	}
	var err error
	if x.maxPages == 0 {
		x.maxPages, err = x.allowedPages()
	}
	if err == nil {
		err = x.limitPages(x.maxPages)
	}
	if err != nil {
		return err
	}
	err = limitMemory(memory, run)
	if e, ok := errors.AsType[sqlite3.Error](err); ok && e.Code == sqlite3.ErrFull && mount.SpaceOf(x.db.cfg.Path).Free > 0 {
		err = ErrNearlyFull // the node can still write, so this is no failure of the disk
	}
	return cmp.Or(x.limitPages(math.MaxUint32-1), err)
}

// deletes reports whether a statement only deletes. Even that may split a page.
func deletes(s Statement) bool {
	_, keyword, _ := sqltext.Single(s.SQL)
	return keyword == "DELETE" || keyword == "DROP"
}

// allowedPages returns the number of pages to which one transaction may grow the file.
func (x *tx) allowedPages() (int64, error) {
	size, err := dbfile.Number(x.c, sqlFileSize)
	pending := size - (int64(x.db.FileBytes()) - x.db.file.Log.Size()) // the next checkpoint adds that to the file
	disk := mount.SpaceOf(x.db.cfg.Path)
	reserve := min(max(size/2, minReserve), maxReserve, disk.Size/3)
	spare := disk.Free - pending - reserve
	// A new row is written four times: to its table and the change log, each through the write-ahead log.
	return (size + max(spare, 0)/4) / pageSize, err
}

// limitPages sets the size of the file beyond which SQLite fails as on a full disk. It is never lower
// than the current size.
func (x *tx) limitPages(n int64) error {
	_, err := x.c.Driver.Exec(fmt.Sprint("PRAGMA max_page_count = ", n), nil) // also after a rollback
	return err
}
