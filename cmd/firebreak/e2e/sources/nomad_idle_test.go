//go:build idle

package sources

import (
	"testing"
	"time"
)

func TestNomadGivesAPassingMachineTrafficAtOnce(t *testing.T) {
	firstRequest(t, openNomad, 100*time.Millisecond)
}
