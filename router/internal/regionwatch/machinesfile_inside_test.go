package regionwatch

import (
	"strings"
	"testing"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/watch"
)

func TestARegionFillsNoMoreThanItsPartOfTheFile(t *testing.T) {
	big := watch.LastKnown{App: "big", Machines: packAll(&regionv1.Machine{Id: "m1", Metadata: strings.Repeat("x", 1000)})}
	small := watch.LastKnown{App: "small", Machines: packAll(&regionv1.Machine{Id: "m2"})}
	for _, c := range []struct {
		room int
		want string
	}{{0, ""}, {small.Size(), "small"}, {small.Size() + big.Size() - 1, "small"}, {small.Size() + big.Size(), "big small"}} {
		var got []string
		for _, l := range newestApps([]watch.LastKnown{big, small}, c.room) {
			got = append(got, string(l.App))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("room for %d bytes: %q, want %q", c.room, got, c.want)
		}
	}
}
