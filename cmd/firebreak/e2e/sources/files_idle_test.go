//go:build idle

package sources

import (
	"testing"
	"time"
)

func TestFilesGiveAPassingMachineTrafficAtOnce(t *testing.T) {
	firstRequest(t, openFiles, 100*time.Millisecond)
}
