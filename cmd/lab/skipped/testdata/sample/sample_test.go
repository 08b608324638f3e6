package sample

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/lab/need"
)

func TestLong(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	need.Program(t, "sh")
}

func TestLongAndMissing(t *testing.T) {
	TestLong(t)
	need.Program(t, "no-such-program")
}

func TestMissingUnlessShort(t *testing.T) {
	if !testing.Short() {
		need.Missing(t, "%d cores", 64)
	}
}

func TestOnRequest(t *testing.T) { need.Request(t, "-measure") }

func TestPlainSkip(t *testing.T) {
	t.Log("an earlier message")
	t.Skip("psql is not installed")
}
