// Package shortdir makes temporary directories for unix sockets. A socket's path has at most 107
// bytes, and the path from [testing.T.TempDir] contains the whole name of the test.
package shortdir

import (
	"os"
	"testing"
)

// New returns an empty directory with a short path, and removes it when the test ends.
func New(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "fb")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}
