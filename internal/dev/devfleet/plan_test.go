package devfleet

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

func wide() Spec {
	return Spec{Regions: []fleet.Region{"nrt", "ams"}, Workers: 3, Globals: 2, Routers: 1}
}

func TestPlanPlacesWorkersByRegionAndName(t *testing.T) {
	want := []Place{
		{Region: "ams", Worker: "ams-1"}, {Region: "ams", Worker: "ams-2"}, {Region: "ams", Worker: "ams-3"},
		{Region: "nrt", Worker: "nrt-1"}, {Region: "nrt", Worker: "nrt-2"}, {Region: "nrt", Worker: "nrt-3"},
	}
	if diff := cmp.Diff(want, NewPlan(wide()).Places()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	s := wide()
	s.Workers = 11
	places := NewPlan(s).Places()
	if !slices.IsSortedFunc(places, Place.Compare) || places[1].Worker != "ams-10" {
		t.Errorf("places are not in the order of their names: %v", places)
	}
}

func TestTheFirstTwoNodesOfARegionAreGateways(t *testing.T) {
	s := wide()
	s.Workers = 12 // by name, the tenth sorts before the second
	for _, n := range NewPlan(s).Of(Region) {
		first := strings.HasSuffix(string(n.Name), "-1") || strings.HasSuffix(string(n.Name), "-2")
		if n.Gateway != first || (n.ID().Role == identity.Gateway) != first {
			t.Errorf("%v: gateway %v, certificate %v", n, n.Gateway, n.ID())
		}
	}
}

func TestSpecNamesEveryProblem(t *testing.T) {
	err := Spec{Regions: []fleet.Region{"global", "Iad", "ams", "ams"}, Workers: 0, Globals: 17, Routers: -1}.Check()
	if err == nil {
		t.Fatal("taken")
	}
	for _, want := range []string{`"global": the name is reserved`, `"Iad"`, "ams is named twice", "workers: 0", "globals: 17", "routers: -1"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%v does not say %s", err, want)
		}
	}
	if err := (Spec{Workers: 1, Globals: 1, Routers: 1}).Check(); err == nil {
		t.Error("no region is taken")
	}
	if err := (Spec{Regions: []fleet.Region{"a", "b"}, Workers: 200, Globals: 1, Routers: 1}).Check(); err == nil {
		t.Error("400 nodes are taken")
	}
	if err := wide().Check(); err != nil {
		t.Error(err)
	}
}

func TestAFlatFleetHasTheSameWorkersInOneRegion(t *testing.T) {
	s := wide()
	p, flat := NewPlan(s), NewPlan(s.Flat())
	var want, got []fleet.Worker
	for _, at := range p.Places() {
		want = append(want, at.Worker)
	}
	for _, at := range flat.Places() {
		got = append(got, at.Worker)
		if at.Region != FlatRegion {
			t.Errorf("%v is not in the one region", at)
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("workers (-two levels +flat):\n%s", diff)
	}
	if n := flat.At("ams"); len(n) != 3 || n[0].Name != "ams-1" || len(p.At("ams")) != 3 {
		t.Errorf("at ams: %v", n)
	}
	if err := s.Flat().Check(); err != nil {
		t.Error(err)
	}
}
