package routeview_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
)

func TestTheAlarmOfTooManyRoutesNamesOne(t *testing.T) {
	refusals := make([]route.Refusal, 2)
	for i, host := range []string{"a.test", "b.test"} {
		refusals[i].Reason = route.TooMany
		refusals[i].Region = "ams"
		refusals[i].App = "shop"
		refusals[i].Host = host
	}
	got := routeview.Findings("iad", refusals).Texts()
	if len(got) != 1 || !strings.Contains(got[0], "One of them is a.test, of app shop.") {
		t.Errorf("%q", got)
	}
}
