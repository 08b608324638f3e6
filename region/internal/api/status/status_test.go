package status

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

func TestOnlyFastWritesAreBlamedForALongLog(t *testing.T) {
	stats := sqlite.Stats{WALBytes: 90e6, Load: sqlite.Load{BytesPerSecond: 11e6, Table: "blobs", Writer: "w1"}}
	got := fmt.Sprint(StoreAlarms("iad", stats, 0))
	for _, want := range []string{"log-outpaced", "11.0 MB/s", "blobs", "w1"} {
		if !strings.Contains(got, want) {
			t.Errorf("%s lacks %q", got, want)
		}
	}
	stats.Load.BytesPerSecond = 50e3 // a new node takes long for its first copy
	if got := StoreAlarms("iad", stats, 0); len(got) > 0 {
		t.Errorf("slow writes: %v", got)
	}
}
