package overview_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/router/overview"
)

func TestAStarvedRouterCallsNoProcessSilent(t *testing.T) {
	for _, c := range []struct{ found, want []trouble.Kind }{
		{nil, nil},
		{[]trouble.Kind{trouble.Disk}, []trouble.Kind{trouble.Disk}},
		{[]trouble.Kind{trouble.RegionSilent, trouble.Disk, trouble.NodeSilent, trouble.NodeUnready}, []trouble.Kind{trouble.RouterStarved, trouble.Disk}},
	} {
		var f overview.Fleet
		for _, kind := range c.found {
			f.Alarms = append(f.Alarms, trouble.Trouble{Kind: kind})
		}
		f.DoubtSilence()
		var got []trouble.Kind
		for _, a := range f.Alarms {
			got = append(got, a.Kind)
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%v (-want +got):\n%s", c.found, diff)
		}
	}
}
