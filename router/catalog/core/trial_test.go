package core

import (
	"testing"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func TestACheckKnowsWhetherAForeignChangeIsOnTrial(t *testing.T) {
	var c Core
	end := &routerv1.WatchResponse{Event: &routerv1.WatchResponse_BatchEnd{BatchEnd: &routerv1.BatchEnd{Batch: 1}}}
	for _, step := range []struct {
		region        string
		onTrial, want bool
	}{{"fra", true, true}, {"fra", false, false}, {"iad", true, false}} {
		c.trial.step(&routerv1.WatchResponse{Region: step.region, OnTrial: step.onTrial}, "iad")
		c.trial.step(end, "iad")
		c.BeginCheck()
		if got := c.ChecksForeignChange(); got != step.want {
			t.Errorf("%+v: got %v", step, got)
		}
		c.EndCheck(false)
	}
}
