package podmantest

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// newCgroup makes a control group for Podman and its containers, and removes it after the test.
func newCgroup(t testing.TB) string {
	t.Helper()
	root := "/sys/fs/cgroup"
	if _, err := os.Stat(root + "/cgroup.controllers"); err != nil {
		root += "/unified" // where version 2 is on a host that has both versions
	}
	dir, err := os.MkdirTemp(root, "podmantest")
	if err != nil {
		t.Skipf("Podman needs a control group of its own: %v", err)
	}
	t.Cleanup(func() {
		var groups []string
		_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.IsDir() {
				groups = append(groups, path)
			}
			return nil
		})
		for _, group := range slices.Backward(groups) {
			if err := os.Remove(group); err != nil {
				t.Errorf("a container has outlived the test: %v", err)
			}
		}
	})
	return dir
}
