package target

import "testing"

func TestAFullNameMeansOnlyItsTarget(t *testing.T) {
	all := []Target{
		{Kind: Machine, Name: "x"}, {Kind: Machine, Name: "pods/x"}, {Kind: Region, Name: "x"},
		{Kind: Edge, Name: "x"}, {Kind: Router, Name: "x"}, {Kind: Global, Name: "x"},
	}
	for _, region := range []string{"iad", "x", "edge", "machine", "region"} {
		all = append(all, Target{Kind: Worker, Region: region, Name: "x"})
	}
	for _, want := range all {
		if got := parse(want.String()); got != want || !want.isCalled(want.String()) {
			t.Errorf("%v means %#v, want %#v", want, got, want)
		}
	}
}

func TestLeaveKeepsTheNamesOfWorkersInRegionsThatAreCalledLikeAKind(t *testing.T) {
	l := Leaving{list: list{targets: []Target{
		{Kind: Region, Name: "region"}, {Kind: Region, Name: "iad"}, {Kind: Region, Name: "w1"}, {Kind: Worker, Region: "region", Name: "w1"},
	}}}
	for name, isRegion := range map[string]bool{
		"region/w1": false, "region/gone": false, "machine/w1": false, "region/iad/w1": false, "region/iad": true,
	} {
		got, err := l.choose(t.Context(), nil, name, true)
		if err != nil || (got != nil) != isRegion {
			t.Errorf("%s means %v (%v)", name, got, err)
		}
	}
}
