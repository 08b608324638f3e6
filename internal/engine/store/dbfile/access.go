package dbfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/mattn/go-sqlite3"
	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/host/system/account"
)

// ExplainAccess adds to an error of opening the database at path which file this
// process may not write, as after a restore by another user.
func ExplainAccess(path string, err error) error {
	e, _ := errors.AsType[sqlite3.Error](err)
	if !errors.Is(err, fs.ErrPermission) && e.Code != sqlite3.ErrReadonly && e.Code != sqlite3.ErrCantOpen && e.Code != sqlite3.ErrPerm {
		return err
	}
	dir := filepath.Dir(path)
	for _, p := range []string{dir, path, path + "-wal", path + "-shm", path + ".lock", path + ".intents"} {
		at, statErr := os.Stat(p)
		if statErr != nil || unix.Faccessat(unix.AT_FDCWD, p, unix.W_OK, unix.AT_EACCESS) == nil {
			continue
		}
		me, owner := userName(os.Geteuid()), "?"
		if s, ok := at.Sys().(*syscall.Stat_t); ok {
			owner = userName(int(s.Uid))
		}
		return fmt.Errorf("%s belongs to user %s (%v), but this process runs as %s and cannot write to it: run chown -R %s %s && chmod -R u+rwX %s: %w",
			p, owner, at.Mode(), me, me, dir, dir, err)
	}
	return err
}

func userName(id int) string {
	if u, err := account.ByID(id); err == nil {
		return u.Username
	}
	return strconv.Itoa(id)
}
