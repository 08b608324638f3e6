//go:build alone

package devcmd

import (
	"encoding/json"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/session"
)

// It runs alone, because it starts 60 edges.
func TestCompareShowsThatCanariesSpareEdges(t *testing.T) {
	out, code, errText := command(t, "compare", "--fault", "poison-edge", "--regions", "iad,ams", "--workers", "1",
		"--duration", "4s", "--requests", "off", "-o", "json")
	var got session.Comparison
	if err := json.Unmarshal([]byte(out), &got); code != 0 || err != nil {
		t.Fatalf("exit %d: %s%v", code, errText, err)
	}
	if with := got.TwoLevels; with.Edges != 30 || with.Lost != 15 || got.Flat.Lost != 30 {
		t.Errorf("%d of %d edges are lost with canaries, and %d without", with.Lost, with.Edges, got.Flat.Lost)
	}
}
