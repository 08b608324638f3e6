//go:build integration

package diskfault

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// Small is a mounted file system of about ten megabytes, which can be full or read-only without
// affecting others.
type Small struct {
	Dir  string
	Kind string // ext4 on a loop device, or tmpfs if there are no loop devices
}

// MountSmall mounts a small file system at dir, which must exist. Its image is in scratch. It
// returns EPERM if the user may not mount.
func MountSmall(dir, scratch string) (Small, error) {
	image := filepath.Join(scratch, "image")
	err := os.WriteFile(image, nil, 0o600)
	if err == nil {
		err = os.Truncate(image, 12<<20)
	}
	for _, args := range [][]string{{"mkfs.ext4", "-q", "-F", image}, {"mount", "-o", "loop", image, dir}} {
		if err == nil {
			err = exec.Command(args[0], args[1:]...).Run()
		}
	}
	if err == nil {
		return Small{dir, "ext4"}, nil
	}
	return Small{dir, "tmpfs"}, unix.Mount("tmpfs", dir, "tmpfs", 0, "size=10m")
}

// MountTmpfs creates dir and mounts 64 MB of memory there until the test ends. It fails the test
// if the user may not mount.
func MountTmpfs(t testing.TB, dir string) Small {
	t.Helper()
	return MountTmpfsOf(t, dir, 64<<20)
}

// MountTmpfsOf is MountTmpfs with a size in bytes.
func MountTmpfsOf(t testing.TB, dir string, size int64) Small {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprint("size=", size)); err != nil {
		need.Missing(t, "the privilege to mount: %v", err)
	}
	s := Small{dir, "tmpfs"}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// Fill uses up all space, and a further call what has become free since. The returned function frees it.
func (s Small) Fill() (free func() error, err error) {
	ballast := filepath.Join(s.Dir, "ballast")
	f, err := os.OpenFile(ballast, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	for _, size := range []int{64 << 10, 512} {
		for chunk := make([]byte, size); err == nil; {
			_, err = f.Write(chunk)
		}
		err = nil
	}
	return func() error { return os.Remove(ballast) }, f.Close()
}

// ReadOnly makes the file system read-only, or writable again.
func (s Small) ReadOnly(on bool) error {
	flags := uintptr(unix.MS_REMOUNT)
	if on {
		flags |= unix.MS_RDONLY
	}
	return unix.Mount("", s.Dir, "", flags, "")
}

// Close unmounts it.
func (s Small) Close() error { return unix.Unmount(s.Dir, unix.MNT_DETACH) }
