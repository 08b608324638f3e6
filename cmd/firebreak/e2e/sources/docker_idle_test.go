//go:build idle

package sources

import (
	"testing"
	"time"
)

func TestDockerGivesAPassingMachineTrafficAtOnce(t *testing.T) {
	firstRequest(t, openDocker, 100*time.Millisecond)
}
