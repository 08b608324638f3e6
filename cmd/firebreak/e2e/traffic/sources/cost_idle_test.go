//go:build idle

package sources

import "testing"

func TestThousandCheckedMachinesCostLittle(t *testing.T) {
	if share := restWithThousandMachines(t); share <= 0 || share >= 10 {
		t.Errorf("the role takes %.1f %% of a core, want under 10", share)
	}
}
