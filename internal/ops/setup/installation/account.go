package installation

import (
	"os"
	"strconv"
	"syscall"

	"github.com/firebreak-dev/firebreak/internal/host/system/account"
)

// Account is the user as which the roles run. A nil Account stands for the caller.
type Account struct {
	Name     string
	UID, GID int
}

// lookUp returns a user that the package has made, or nil.
func lookUp(name string) *Account {
	u, err := account.ByName(name)
	if err != nil {
		return nil
	}
	uid, _ := strconv.Atoi(u.Uid) // both are numbers on Unix
	gid, _ := strconv.Atoi(u.Gid)
	return &Account{u.Username, uid, gid}
}

// makeDir creates a directory that the account may write, unless it exists.
func (a *Account) makeDir(dir string) error { return a.create(dir, true) }

// makeReadable creates a directory that the account may only read, unless it exists.
func (a *Account) makeReadable(dir string) error { return a.create(dir, false) }

func (a *Account) create(dir string, writable bool) error {
	if _, err := os.Stat(dir); err == nil {
		return nil
	}
	if err := os.MkdirAll(dir, 0o750); err != nil || a == nil {
		return err
	}
	if err := os.Chmod(dir, 0o750); err != nil { // whatever the umask is
		return err
	}
	if writable {
		return os.Chown(dir, a.UID, a.GID)
	}
	return os.Chown(dir, -1, a.GID)
}

func (a *Account) owns(path string) bool {
	if a == nil {
		return true
	}
	info, err := os.Stat(path)
	return err == nil && int(info.Sys().(*syscall.Stat_t).Uid) == a.UID
}
