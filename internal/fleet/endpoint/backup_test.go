package endpoint_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

func TestABackupKeepsItsOrderWhenAnotherRankAppears(t *testing.T) {
	orders := func(warning bool) map[string]uint32 {
		machines := []endpoint.Endpoint{
			{Machine: "a", Addresses: []string{"10.0.0.1"}},
			{Machine: "b", Addresses: []string{"10.0.0.2"}},
			{Machine: "c", Addresses: []string{"10.0.0.3"}, Warning: warning},
			{Machine: "d", Addresses: []string{"10.0.0.4"}, Suspect: true},
		}
		for i := range machines {
			machines[i].Region = "iad"
			machines[i].Services = []endpoint.Service{{Port: 80}}
		}
		targets := endpoint.Select(endpoint.Place{Home: "iad"}.Arrange(machines), endpoint.HTTP, "")
		out := map[string]uint32{}
		for _, target := range targets {
			out[target.Machine] = endpoint.BackupOrder(target, targets[0])
		}
		return out
	}
	before, after := orders(false), orders(true)
	if before["c"] != 0 || after["a"] != 0 || after["c"] == 0 || after["c"] >= after["d"] || after["d"] != before["d"] {
		t.Errorf("before %v, after %v", before, after)
	}
}
