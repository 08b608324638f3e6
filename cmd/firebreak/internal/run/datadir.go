package run

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/google/renameio/v2"
	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
)

// lock creates the data directory if necessary and locks it for this process.
// The kernel releases the lock when the process ends.
func lock(dir string) (unlock func(), err error) {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return nil, explainDirError(dir, err)
	}
	f, err := os.OpenFile(filepath.Join(dir, installation.LockFile), os.O_RDWR|os.O_CREATE, 0o640)
	if err != nil {
		return nil, explainDirError(dir, err)
	}
	if err := lockExclusively(f); err != nil {
		defer f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, fmt.Errorf("data directory %s: another process uses it%s", dir, holder(f))
		}
		return nil, explainDirError(dir, err)
	}
	if err := writePID(f); err != nil {
		f.Close()
		return nil, explainDirError(dir, err)
	}
	return func() { f.Close() }, nil
}

// lockExclusively tries for half a second, because 'firebreak join' holds the lock for a moment
// whenever it looks whether the process runs.
func lockExclusively(f *os.File) error {
	for tries := 20; ; tries-- {
		err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if !errors.Is(err, unix.EWOULDBLOCK) || tries == 0 {
			return err
		}
		_ = backoff.Wait(context.Background(), 25*time.Millisecond) // this context never ends
	}
}

// writePID writes the id of this process into the lock file.
func writePID(f *os.File) error {
	if err := f.Truncate(0); err != nil {
		return err
	}
	_, err := f.WriteAt(fmt.Appendf(nil, "%d\n", os.Getpid()), 0)
	return err
}

// holder returns the process id in the lock file for an error message, or "".
func holder(f *os.File) string {
	b := make([]byte, 32)
	n, _ := f.ReadAt(b, 0)
	if pid := strings.TrimSpace(string(b[:n])); pid != "" {
		return " (process " + pid + ")"
	}
	return ""
}

// checkOwner returns an error if the directory belongs to another node.
func checkOwner(dir string, id identity.ID) error {
	b, err := os.ReadFile(filepath.Join(dir, installation.OwnerFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return explainDirError(dir, err)
	}
	if had := strings.TrimSpace(string(b)); had != installation.OwnerText(id) {
		return exit.With(exit.Config, fmt.Errorf("data directory %s belongs to %s, but this process is %s: give each process its own directory", dir, had, installation.OwnerText(id)))
	}
	return nil
}

// writeOwner writes the owner file after the role has opened the directory.
func writeOwner(dir string, id identity.ID) error {
	if err := renameio.WriteFile(filepath.Join(dir, installation.OwnerFile), []byte(installation.OwnerText(id)+"\n"), 0o640); err != nil {
		return explainDirError(dir, err)
	}
	return nil
}

// explainDirError adds the usual reason to an error of the data directory.
func explainDirError(dir string, err error) error {
	switch {
	case errors.Is(err, unix.EROFS):
		return fmt.Errorf("data directory %s is on a read-only file system: %w", dir, err)
	case errors.Is(err, unix.ENOSPC):
		return fmt.Errorf("data directory %s: the file system is full: %w", dir, err)
	case errors.Is(err, os.ErrPermission):
		return fmt.Errorf("data directory %s: user %d has no write permission: %w", dir, os.Getuid(), err)
	}
	return fmt.Errorf("data directory %s: %w", dir, err)
}
