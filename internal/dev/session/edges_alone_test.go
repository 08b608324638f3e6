//go:build alone

package session

import (
	"context"
	"path/filepath"
	"testing"
	"time"
)

func TestEveryRequestIsAnsweredByARightMachineWhileNodesAreUpgraded(t *testing.T) {
	s := small(t, filepath.Join(t.TempDir(), "dev"))
	s.Version, s.Rate, s.Requests, s.Upgrades = "test", 40, 100, 2*time.Second
	ends := func() (n int) {
		for _, node := range s.fleet.Plan().Nodes {
			n += s.fleet.Ends(node)
		}
		return n
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := launch(ctx, t, s)
	await(t, done, func() bool { return s.tally.Report().Requests > 0 })
	before := ends()
	await(t, done, func() bool { return ends() >= before+2 && s.tally.Report().Requests >= 100 })
	stop() // it checks
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	whole := readReport(t, s.Report)
	if whole.Versions["test"] != 4 || whole.Bytes["push"] == 0 || whole.Goroutines < 10 {
		t.Errorf("versions %v, bytes %v, %d goroutines", whole.Versions, whole.Bytes, whole.Goroutines)
	}
	r := whole.Edges
	if r.Errors != 0 || r.WrongMachine != 0 || r.StoppedMachine != 0 || r.Regions["iad"].Requests != r.Requests {
		t.Errorf("counted %+v", r)
	}
}
