package poolview_test

import (
	"fmt"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestUnreadyPodsCountAsStartedAndAreNotListed(t *testing.T) {
	var machines []endpoint.Machine
	for i, region := range []string{"fra", "iad", "iad", "iad", "iad"} {
		m := &regionv1.Machine{
			Id: fmt.Sprint("m", i), State: regionv1.MachineState_MACHINE_STATE_STARTED, Current: true, Routable: i < 2,
			Addresses: []string{fmt.Sprint("10.0.0.", 1+i)}, Services: []*regionv1.Service{{Port: 80}},
		}
		if !m.Routable {
			m.Health = regionv1.HealthStatus_HEALTH_STATUS_FAILING
			m.Metadata = `{"firebreak":{"last_resort":false,"unready":true}}`
		}
		machines = append(machines, endpoint.Machine{Machine: m, Region: region})
	}
	pool := poolview.Of(poolview.Query{Place: endpoint.Place{Home: "iad"}}, machines)
	if home := pool.Regions[0]; home.Healthy != 1 || home.Started != 4 || poolview.Percent(home.Share) != "50 %" {
		t.Errorf("the home is %+v", home)
	}
	if last := pool.Machines[4]; last.Listed || last.Because != "none: its health checks fail" {
		t.Errorf("an unready pod is %+v", last)
	}
}
