package statussurvey_test

import (
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
)

func TestNodesWithAnotherLocalityThanTheirRegionAreNamed(t *testing.T) {
	node := func(name, locality string) statussurvey.Process {
		return statussurvey.Process{Region: "iad", Name: name, Answers: true, Generation: "1-00", Locality: locality}
	}
	got := statussurvey.Survey{Processes: []statussurvey.Process{
		{Regions: []statussurvey.Region{{Region: "iad", Locality: "us"}}},
		node("w1", "us"), node("w2", "eu"), node("w3", ""),
		{Region: "iad", Name: "known-by-peers", Answers: true},
	}}.Advice()
	if len(got) != 1 || !slices.Equal(got[0].Nodes, []string{"iad/w2", "iad/w3"}) {
		t.Errorf("got %+v", got)
	}
}
