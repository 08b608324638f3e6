//go:build integration

package hosts

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/lab/hosttest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// run runs a script that must succeed on a host, and returns its output.
func run(t *testing.T, h *hosttest.Host, script string) string {
	t.Helper()
	out, err := h.Run(t.Context(), script)
	must(t, err)
	return out
}
