package watch_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/watch"
)

// Each region shows its own copy as current. Only both claims together say which copy
// counts.
func TestClaimsOfSeveralRegionsAreJudgedTogether(t *testing.T) {
	claim := func(worker string, epoch uint64, movedTo string) *regionv1.Machine {
		return &regionv1.Machine{
			Id: "m", Worker: worker, State: regionv1.MachineState_MACHINE_STATE_STARTED, Epoch: epoch, MovedTo: movedTo, Current: true, Routable: true,
		}
	}
	regions := []fleet.Region{"iad", "ams"}
	moved := watch.ResolveClaims(regions, []*regionv1.Machine{claim("w1", 1, "ams/w9"), claim("w9", 2, "")})
	if old, now := moved[0], moved[1]; old.GetCurrent() || old.GetRoutable() || len(old.GetWhyNot()) != 1 || !now.GetCurrent() || now.GetContested() {
		t.Errorf("after a move: %v", moved)
	}
	both := watch.ResolveClaims(regions, []*regionv1.Machine{claim("w1", 1, ""), claim("w9", 2, "")})
	for _, m := range both {
		if !m.GetCurrent() || !m.GetContested() {
			t.Errorf("two regions run one id: %v", m)
		}
	}
}

// In a hand-over, the new copy may arrive before the news that the old one is hidden. A claim
// of another region must not make the router hide the old copy earlier.
func TestForeignClaimHidesNoClaimThatItsRegionShows(t *testing.T) {
	claim := func(worker string, epoch uint64) *regionv1.Machine {
		return &regionv1.Machine{Id: "m", Worker: worker, State: regionv1.MachineState_MACHINE_STATE_STARTED, Epoch: epoch, Current: true, Routable: true}
	}
	all := watch.ResolveClaims([]fleet.Region{"iad", "iad", "ams"}, []*regionv1.Machine{claim("old", 1), claim("new", 2), claim("foreign", 9)})
	for _, m := range all {
		if !m.GetCurrent() || !m.GetRoutable() || !m.GetContested() || len(m.GetWhyNot()) > 0 {
			t.Errorf("want it shown, as contested: %v", m)
		}
	}
}
