//go:build integration

package session

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// poisonCase is a bad row, and how many edges it costs.
type poisonCase struct {
	how                 string
	noCanary, processes bool
	lost                int
}

const edgesOfCase = 6

func TestARowThatPoisonsEdgesCostsAllWithoutCanaries(t *testing.T) {
	if testing.Short() {
		t.Skip("runs two fleets")
	}
	t.Parallel()
	poisonEdges(t,
		poisonCase{how: "hang", noCanary: true, lost: edgesOfCase},
		poisonCase{how: "crash", noCanary: true, processes: true, lost: edgesOfCase})
}

func TestARowThatPoisonsEdgesStaysInItsRegion(t *testing.T) {
	if testing.Short() {
		t.Skip("runs two fleets")
	}
	t.Parallel()
	poisonEdges(t, poisonCase{how: "hang", lost: edgesOfCase / 2}, poisonCase{how: "crash", lost: edgesOfCase / 2})
}

// poisonEdges plays each case in a fleet.
func poisonEdges(t *testing.T, cases ...poisonCase) {
	for _, c := range cases {
		t.Run(fmt.Sprintf("%s/lost=%d", c.how, c.lost), func(t *testing.T) {
			t.Parallel()
			s := small(t, filepath.Join(t.TempDir(), "dev"))
			s.Spec.Regions, s.Spec.Workers, s.Requests = []fleet.Region{"iad", "ams"}, 1, 100
			s.Edges, s.NoCanary = edgesOfCase, c.noCanary
			if s.Processes = c.processes; c.processes {
				s.binary = nodeBinary(t)
			}
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			done := launch(ctx, t, s)
			const inAms = 0
			if err := s.world.Offer(ctx, inAms, devfleet.Change{ID: "m1", App: fault.BesideApp}); err != nil {
				t.Fatal(err)
			}
			await(t, done, func() bool { return s.tally.Report().Requests > s.tally.Report().Errors })

			out := mustCtl(t, s, "poison-edge", "region", "iad", c.how)
			if lost := len(s.edges.Lost()); lost != c.lost || !strings.Contains(out, "edges lost: ") {
				t.Errorf("%d edges are lost, want %d: %s", lost, c.lost, out)
			}
			if strings.Contains(out, "router/router-1 keeps the row of app poison-"+c.how+" in iad") == c.noCanary {
				t.Errorf("want a held row only with canaries: %s", out)
			}
			if c.how == "crash" { // a request to an edge that hangs fails only after seconds
				await(t, done, func() bool { return s.tally.Report().LostEdge > 0 })
			}
			if out, want := mustCtl(t, s, "heal"), "withdrew the bad rows and restarted"; !strings.Contains(out, want) {
				t.Errorf("want %q: %s", want, out)
			}
			stop() // it checks
			if err := <-done; err != nil {
				t.Fatal(err)
			}
			if v := readReport(t, s.Report).Faults[0]; v.Edges != c.lost || !slices.Equal(v.Scope, []string{"iad", "edges"}) {
				t.Errorf("%+v", v)
			}
		})
	}
}
