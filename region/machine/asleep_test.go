package machine_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

func TestASleepingMachineOutlivesItsBoot(t *testing.T) {
	for state, outlives := range map[claim.State]bool{claim.Stopping: true, claim.Started: false} {
		m := table.Machine{State: state, Metadata: `{"firebreak":{"asleep":true,"boot":"1"}}`}
		for _, boot := range []machine.Boot{{ID: "2"}, {ID: "1", ShutsDown: true}} {
			if got := boot.Apply(m); (got.Metadata == m.Metadata) != outlives {
				t.Errorf("%v, %+v: %s", state, boot, got.Metadata)
			}
		}
	}
}

func TestTheEndOfABootPutsNoMachineToSleep(t *testing.T) {
	m := table.Machine{State: claim.Started, Metadata: `{"firebreak":{"asleep":true,"boot":"1"}}`}
	if got := (machine.Boot{ID: "2"}).Apply(m); machine.Sleeps(got) {
		t.Errorf("it sleeps: %s", got.Metadata)
	}
}
