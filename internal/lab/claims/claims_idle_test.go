//go:build idle

package claims

import (
	"strings"
	"testing"
)

// Package cmd/firebreak/e2e/install/upgrade runs the short form of dev upgrade, and checks more of
// its output.
func TestClaimsThatJudgeTimeHold(t *testing.T) {
	runShort(t, func(c claim) bool { return c.timed && !strings.Contains(c.command, "dev upgrade") })
}
