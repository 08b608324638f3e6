package canarysim

import (
	"runtime/debug"
	"testing"
)

// The simulation makes much garbage and keeps little, so fewer collections save time.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800)
	m.Run()
}
