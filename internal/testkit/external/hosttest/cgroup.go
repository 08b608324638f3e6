package hosttest

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

const cgroupMount = "/sys/fs/cgroup"

// cgroupRoot returns where the control groups of version 2 are mounted.
func cgroupRoot() string {
	if _, err := os.Stat(cgroupMount + "/cgroup.controllers"); err != nil {
		return cgroupMount + "/unified" // the machine has both versions
	}
	return cgroupMount
}

// removeCgroup removes a control group and its children, once their processes have exited.
func removeCgroup(dir string) error {
	return retry(context.Background(), func() error { return removeDirectories(dir) })
}

func removeDirectories(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		if entry.IsDir() {
			err = errors.Join(err, removeDirectories(filepath.Join(dir, entry.Name())))
		}
	}
	return errors.Join(err, os.Remove(dir))
}
