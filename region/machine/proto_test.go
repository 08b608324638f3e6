package machine_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

func TestDrainedMachineIsNotRoutable(t *testing.T) {
	for metadata, want := range map[string][]string{
		`{"firebreak":{"drained":true}}`: {"it is drained"},
		`{"drained":true}`:               nil, // a key of the user
	} {
		m := table.Machine{Worker: "w1", ID: "a", App: "web", State: claim.Started, Addresses: []string{"10.0.0.1"}, Metadata: metadata}
		got := machine.ToProto(m, claim.Verdict{Row: m.Claim("iad"), Current: true}, machine.Facts{})
		if got.GetRoutable() != (want == nil) || !got.GetCurrent() || !slices.Equal(got.GetWhyNot(), want) {
			t.Errorf("%s: got %v", metadata, got)
		}
	}
}

func TestReasonsAndHealthsHaveTheNumbersOfTheAPI(t *testing.T) {
	for why := claim.Withdrawn; why <= claim.Yielded; why++ {
		got := machine.ToProto(table.Machine{Why: why}, claim.Verdict{}, machine.Facts{}).GetWhy()
		if got.String() != "END_WHY_"+strings.ToUpper(why.String()) {
			t.Errorf("%v became %v", why, got)
		}
	}
	for health := claim.Passing; health <= claim.Failing; health++ {
		got := machine.ToProto(table.Machine{}, claim.Verdict{}, machine.Facts{Health: table.HealthRow{Status: health}}).GetHealth()
		if got.String() != "HEALTH_STATUS_"+strings.ToUpper(health.String()) {
			t.Errorf("%v became %v", health, got)
		}
	}
}
