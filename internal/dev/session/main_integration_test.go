//go:build integration

package session

import (
	"os"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// nodeBinary is the program that the nodes of a fleet of processes run.
func nodeBinary(t *testing.T) string {
	t.Helper()
	return harness.Build(t, "cmd/firebreak")
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
