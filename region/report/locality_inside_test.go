package report

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
)

func TestNoSingleHostChangesTheLocalityOfItsRegion(t *testing.T) {
	us := &appreport.Region{Locality: "us"}
	for name, c := range map[string]struct {
		stored *appreport.Region
		nodes  []string // the reporter first
		want   string
	}{
		"a mislabelled reporter":        {us, []string{"eu", "us", "us"}, "us"},
		"an unlabelled reporter":        {us, []string{"", "us"}, "us"},
		"only the reporter has a label": {us, []string{"us", "", ""}, "us"},
		"a region without a locality":   {&appreport.Region{}, []string{"eu", ""}, ""},
		"all nodes have changed":        {us, []string{"eu", "eu", "eu"}, "eu"},
		"all labels are removed":        {us, []string{"", ""}, ""},
		"the only node has changed":     {us, []string{"eu"}, "eu"},
		"the first report":              {nil, []string{"us", "eu", "eu"}, "eu"},
		"the first report, with a tie":  {nil, []string{"", "eu"}, "eu"},
	} {
		core := Core{members: Members{Locality: c.nodes[0], PeerLocalities: c.nodes[1:]}}
		if got := core.region(&global{region: c.stored}, reporting).Locality; got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
