//go:build integration

package devcmd

import (
	"encoding/json"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/session"
)

func TestCompareShowsThatOneRegionKeepsItsFault(t *testing.T) {
	if testing.Short() {
		t.Skip("runs two fleets one after the other, 20 s for each fault")
	}
	t.Parallel()
	for _, fault := range []string{"mass-delete", "storm", "kill"} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			out, code, errText := command(t, "compare", "--fault", fault, "--regions", "iad,ams", "--workers", "1",
				"--duration", "4s", "--traffic", "20/s", "--requests", "off", "-o", "json")
			if code != 0 {
				t.Fatalf("exit %d: %s", code, errText)
			}
			var got session.Comparison
			if err := json.Unmarshal([]byte(out), &got); err != nil {
				t.Fatal(err)
			}
			if got.TwoLevels.Touched != 1 || got.Flat.Touched != 2 || got.Fault != fault+" region iad" {
				t.Errorf("%+v", got)
			}
			// The rows of a storm depend on the speed of each run, so they are not compared.
			if fault == "mass-delete" && got.Flat.Rows <= got.TwoLevels.Rows {
				t.Errorf("the flat cluster wrote no more rows: %+v", got)
			}
		})
	}
}
