package renewal_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/issuertest"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

func TestANodeThatMovesTwiceWithoutAGlobalNodeStaysItsOwnSeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		a := f.Add("iad", "a")
		time.Sleep(time.Second)
		f.StopGlobal()
		for _, ip := range []string{"203.0.113.1", "203.0.113.2"} {
			a.Stop()
			a.Addresses = &issuerv1.Addresses{Grpc: ip + ":7401", Gossip: ip + ":7400"}
			a.Start()
			time.Sleep(time.Second)
			if got := list(a.Agent.Seeds()); !slices.Equal(got, []string{ip + ":7400"}) {
				t.Errorf("at %s its seeds are %v", ip, got)
			}
		}
	})
}

func TestAFalseHintIsNeitherSavedNorPassedOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, time.Hour)
		a := f.Add("iad", "a")
		router := f.Add("router", "r1")
		passedOn := func() []string {
			time.Sleep(time.Minute)
			return must(a.Agent.Finder().GetGlobals(t.Context(), nil)).GetGlobals()
		}
		want := passedOn()
		f.StopGlobal()
		hint := &issuerv1.SuggestGlobalsRequest{Globals: []string{router.Addresses.Grpc, "no address"}}
		must(a.Agent.Finder().SuggestGlobals(t.Context(), hint))
		if got := passedOn(); len(got) > 0 || !slices.Equal(list(a.Agent.Globals()), want) {
			t.Errorf("it passes on %v, and uses %v", got, list(a.Agent.Globals()))
		}
		f.StartGlobal()
		if got := passedOn(); !slices.Equal(got, want) {
			t.Errorf("after the global node's return it passes on %v", got)
		}
	})
}
