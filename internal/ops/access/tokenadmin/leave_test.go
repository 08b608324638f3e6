package tokenadmin

import (
	"testing"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
)

func TestARegionIsGoneOnceNoNodeAnswersWhateverTheRosterSays(t *testing.T) {
	f := fleettest.New(t)
	w1 := identity.ID{Role: identity.Node, Region: "iad", Name: "w1"}
	w2 := identity.ID{Role: identity.Node, Region: "iad", Name: "w2"}
	const nowhere = "127.0.0.1:0" // nothing can listen there
	running := f.Serve(w2, func(grpc.ServiceRegistrar) {})
	for peer, gone := range map[string]bool{nowhere: true, running: false} {
		roster := []statussurvey.Entry{
			{ID: w1, Address: nowhere, Answers: true, Ready: true},
			{ID: w2, Address: peer, Answers: true, Ready: true},
		}
		l := leaver{
			subject: subject{ID: w1, process: roster[0], roster: roster},
			client:  f.Client(identity.Operator, client.Settings{Router: []string{nowhere}}),
			cfg:     LeaveConfig{Force: true, AllowShrink: true},
		}
		l.noticeSilentRegion(t.Context())
		if l.leavesWithoutRegion() != gone {
			t.Errorf("with a peer at %s, the region is gone: %v", peer, !gone)
		}
	}
}
