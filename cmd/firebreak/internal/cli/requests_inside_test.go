package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func TestStatusListsTheWorstFiveAppsUnlessVerbose(t *testing.T) {
	counts := requestcount.Table{}
	for i := range uint64(8) {
		counts.AddProto([]*routerv1.RequestCount{{App: fmt.Sprint("app-", i), Region: "iad", Foreign: true, Requests: 70, Errors: i}})
	}
	for verbose, wantLast := range map[bool]string{false: "and 3 more, which -v lists", true: "app-0 iad, from outside 1.17 0 of 70"} {
		var out strings.Builder
		if err := printAppRequests(&printer{out: &out}, counts.Apps(), verbose); err != nil {
			t.Fatal(err)
		}
		words := strings.Join(strings.Fields(out.String()), " ")
		if !strings.Contains(words, "MINUTE app-7 iad, from outside 1.17 7 of 70 (10.0 %)") || !strings.HasSuffix(words, wantLast) {
			t.Errorf("verbose %t:\n%s", verbose, &out)
		}
	}
}
