//go:build idle

package hosts

import (
	"cmp"
	"os"
	"strconv"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

func TestMain(m *testing.M) {
	os.Exit(hosttest.Main(m))
}

// rounds returns how often a scenario repeats each kind of reboot.
func rounds(t *testing.T) int {
	n, err := strconv.Atoi(cmp.Or(os.Getenv("REBOOTS"), "3"))
	if err != nil || n < 1 {
		t.Fatalf("REBOOTS=%s: want a positive number", os.Getenv("REBOOTS"))
	}
	return n
}
