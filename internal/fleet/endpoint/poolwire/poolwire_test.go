package poolwire_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolwire"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
)

func machine(region, id, address string, weight uint16, failing bool) endpoint.Endpoint {
	return endpoint.Endpoint{
		Region: region, Worker: "w", Machine: id, Addresses: []string{address}, Weight: weight, Failing: failing,
		Services: []endpoint.Service{{Name: "http", Port: 80}},
	}
}

// TestASpillingPoolHasSharesOfRegionsAndWeightsOfMachines is the example of docs/reference/pools.md, with sleeping machines.
func TestASpillingPoolHasSharesOfRegionsAndWeightsOfMachines(t *testing.T) {
	place := endpoint.Place{Home: "iad"}
	awake := place.Arrange([]endpoint.Endpoint{
		machine("iad", "m1", "10.0.0.1", 1, false), machine("iad", "m2", "10.0.0.2", 1, true),
		machine("iad", "m3", "10.0.0.3", 1, true), machine("iad", "m4", "10.0.0.4", 1, true),
		machine("ams", "m5", "10.1.0.5", 1, false), machine("ams", "m6", "10.1.0.6", 3, false),
	})
	asleep := []endpoint.Endpoint{
		{Region: "ams", Worker: "w", Machine: "no-port"},
		{Region: "iad", Worker: "w", Machine: "other-service", Services: []endpoint.Service{{Name: "sql", Port: 5432}}},
		machine("iad", "m7", "10.0.0.7", 1, false),
	}
	place.ArrangeAsleep(asleep)
	message := func(region, id, address string, weight, backup uint32) *poolv1.Endpoint {
		return &poolv1.Endpoint{
			Key: region + "/w/" + id, Address: address, Protocol: "http", Weight: weight, Backup: backup, Region: region, Worker: "w", Machine: id,
		}
	}
	want := &poolv1.Pool{
		Replace: true,
		Regions: []*poolv1.Region{{Name: "iad", Share: 0.5}, {Name: "ams", Share: 0.5}},
		Endpoints: []*poolv1.Endpoint{
			message("iad", "m1", "10.0.0.1:80", 1, 0), message("ams", "m5", "10.1.0.5:80", 1, 0), message("ams", "m6", "10.1.0.6:80", 3, 0),
		},
		Asleep: []*poolv1.Endpoint{message("iad", "m7", "10.0.0.7:80", 1, 0), message("ams", "no-port", "", 1, 2)},
	}
	got := poolwire.Whole(endpoint.Select(awake, endpoint.HTTP, ""), poolwire.Asleep(asleep, endpoint.HTTP, ""))
	if diff := cmp.Diff(want, got, protocmp.Transform()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
