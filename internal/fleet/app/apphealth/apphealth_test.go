package apphealth_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphealth"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
)

func TestAMachineThatWasTakenOutOfServiceIsNotMissed(t *testing.T) {
	var got apphealth.Count
	for _, m := range []apphealth.Machine{
		{State: claim.Stopping, Failing: true},
		{State: claim.Started, Failing: true, Excluded: true},
		{State: claim.Started, Host: apphealth.Host{Down: true, Retired: true}},
	} {
		got.Add(m.Condition())
	}
	if got.All() != 0 || got.OutOfService != 3 {
		t.Errorf("got %+v, want three machines out of service", got)
	}
}
