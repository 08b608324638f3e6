package applookup

import (
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/router/internal/regionclient"
)

func TestOnlyWhatTheRegionDidIsCached(t *testing.T) {
	timeout := coverage.Part{State: coverage.Timeout}
	for name, tc := range map[string]struct {
		got           regionclient.Answer
		hurried, want bool
	}{
		"an answer":                  {regionclient.Answer{Part: coverage.Part{State: coverage.Live}}, true, true},
		"a timeout":                  {regionclient.Answer{Part: timeout}, false, true},
		"a short deadline":           {regionclient.Answer{Part: timeout}, true, false},
		"the caller has left":        {regionclient.Answer{Part: timeout, Code: codes.Canceled}, false, false},
		"the router did not send it": {regionclient.Answer{Part: coverage.Part{State: coverage.Refused}, Skipped: true}, false, false},
	} {
		if got := holdsForOthers(tc.got, tc.hurried); got != tc.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
