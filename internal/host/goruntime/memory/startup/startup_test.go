package startup

import (
	"runtime"
	"testing"
)

func TestTheFirstCollectionRestoresThePercentage(t *testing.T) {
	t.Setenv("GOGC", "")
	percents := make(chan int, 2)
	delayCollection(func(percent int) int { percents <- percent; return 77 })
	runtime.GC()
	if first, then := <-percents, <-percents; first != 200 || then != 77 {
		t.Errorf("set %d and then %d, want 200 and then 77", first, then)
	}
}

func TestGOGCInTheEnvironmentWins(t *testing.T) {
	t.Setenv("GOGC", "50")
	delayCollection(func(percent int) int { t.Fatalf("set %d", percent); return 0 })
}
