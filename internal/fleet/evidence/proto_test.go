package evidence_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestOnlyADisplacementOrTheEndOfItsBootTakesAMachinesAddress(t *testing.T) {
	const (
		started  = regionv1.MachineState_MACHINE_STATE_STARTED
		stopping = regionv1.MachineState_MACHINE_STATE_STOPPING
		bootOver = `{"firebreak":{"boot_over":true,"result":"any words"}}`
	)
	for _, tc := range []struct {
		name    string
		machine *regionv1.Machine
		want    bool
	}{
		{"no machine", nil, false},
		{"started", &regionv1.Machine{State: started}, false},
		{"failing", &regionv1.Machine{State: started, Health: regionv1.HealthStatus_HEALTH_STATUS_FAILING}, false},
		{"stopping", &regionv1.Machine{State: stopping}, false},
		{"stopping after a failed check", &regionv1.Machine{State: stopping, Metadata: `{"firebreak":{"result":"HTTP 503"}}`}, false},
		{"stopping with broken metadata", &regionv1.Machine{State: stopping, Metadata: `{"firebreak":`}, false},
		{"started again in a later boot", &regionv1.Machine{State: started, Metadata: bootOver}, false},
		{"its boot is over", &regionv1.Machine{State: stopping, Metadata: bootOver}, true},
		{"only the result says so", &regionv1.Machine{State: stopping, Metadata: `{"firebreak":{"result":"its host is shutting down"}}`}, true},
		{"displaced", &regionv1.Machine{State: started, DisplacedBy: "m2"}, true},
		{"displaced while it stops", &regionv1.Machine{State: stopping, DisplacedBy: "m2"}, true},
	} {
		if got := evidence.IsGone(tc.machine); got != tc.want {
			t.Errorf("%s: got %v, want %v", tc.name, got, tc.want)
		}
	}
}
