package cli_test

import (
	"context"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// forgetfulRouter forgets every process that it is asked to.
type forgetfulRouter struct{ fakeRouter }

func (*forgetfulRouter) Forget(context.Context, *routerpb.ForgetRequest) (*routerpb.ForgetResponse, error) {
	return &routerpb.ForgetResponse{}, nil
}

// No global node runs here, so a command that tries to revoke fails.
func TestLeaveRevokesNothingThatDidNotJoin(t *testing.T) {
	f := newFleet(t)
	router := f.ServeRouter(&forgetfulRouter{fakeRouter{
		known: []*routerpb.RegionInfo{{Region: "iad", Coverage: live}, {Region: "edge", Coverage: live}},
		fleet: &routerpb.FleetResponse{Processes: []*routerpb.Process{
			{Role: "edge", Name: "e1"}, {Role: "router", Name: "r2"}, {Role: "edge", Name: "joined", Joined: true},
			{Role: "edge", Name: "twin"}, {Role: "router", Name: "twin", Joined: true}, {Role: "edge", Name: "iad"},
			{Role: "region", Region: "edge", Name: "w1"},
			{Role: "region", Region: "edge", Name: "w2", State: "alive"}, {Role: "region", Region: "iad", Name: "w3", State: "alive"},
		}},
	}})
	me := (&served{fleet: f, flags: append([]string{"--router", router}, f.as(identity.Operator)...)}).person()
	me.tries(
		verbCase{"leave e1", 0, "edge e1 is no longer expected"},
		verbCase{"leave r2 --json", 0, `{"role":"router","name":"r2"}`},
		verbCase{"leave twin", exit.Usage, "give one of 'edge/twin --no-revoke', router/twin"},
		verbCase{"leave edge/twin --no-revoke", 0, "edge twin is no longer expected"},
		verbCase{"leave iad", exit.Usage, "give one of 'edge/iad --no-revoke', region/iad"},
		verbCase{"leave joined --no-revoke", 0, "edge joined is no longer expected"},
		verbCase{"leave edge/w1 --no-revoke", exit.Partial, `worker "w1"`},
		verbCase{"leave nothing --no-revoke", exit.NotFound, "no process"},
		verbCase{"leave a/b/c --no-revoke", exit.Usage, "want NAME"},
		verbCase{"leave e1 --wait 1s", exit.Usage, "without --wait"},
	)
	for _, name := range []string{"joined", "edge/e1"} {
		if got := me.runs("leave", name); ok(got) {
			t.Errorf("leave %s has skipped the revocation: %v", name, got)
		}
	}
}

func TestLeaveEvictsAGlobalNodeThatDidNotJoin(t *testing.T) {
	f := &operated{fleet: newFleet(t)}
	g1, _ := f.Global("g1")
	_, stop := f.Global("g2", g1.Gossip)
	f.operator = f.Files(identity.ID{Fleet: "acme", Role: identity.Operator, Name: "me"})
	f.whom = []string{"--node", g1.GRPC}
	f.sees(says(`"g2"`), "status -o json")
	stop()
	f.sees(hasLost("g1", "g2"), "status -o json")
	f.ends(0, "leave g2 "+longTimeout, "g2 is evicted")
	f.ends(exit.NotFound, "leave global/g2 --no-revoke "+longTimeout)
}
