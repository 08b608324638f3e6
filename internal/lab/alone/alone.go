// Package alone keeps tests that judge wall-clock time apart from other tests. Beside compilers
// and busy fleets, such a test measures the machine and fails by chance.
package alone

import (
	"os"
	"testing"
)

// Require skips the test unless the variable ALONE is set. Call it in the Test function itself:
// make alone finds the tests by this call. It runs two packages at once, and the tests and subtests
// of each one at a time. So a test should need no more than one processor.
func Require(t *testing.T) {
	t.Helper()
	if os.Getenv("ALONE") == "" {
		t.Skip("measures time, so it needs a quiet machine: run make alone, or set ALONE=1")
	}
}
