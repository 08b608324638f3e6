// Package alone keeps tests that judge wall-clock time apart from other tests. Beside compilers
// and other fleets, such a test measures the machine and fails by chance.
package alone

import (
	"os"
	"testing"
)

// Require skips the test unless the variable ALONE is set. Call it in the Test function itself:
// make alone finds the tests by this call, and runs them and their subtests one at a time.
func Require(t *testing.T) {
	t.Helper()
	if os.Getenv("ALONE") == "" {
		t.Skip("judges time, so it needs the machine to itself: run make alone, or set ALONE=1")
	}
}
