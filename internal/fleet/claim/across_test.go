package claim_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestOnlyRowsOfOtherRegionsChangeTheMarksOfARegion(t *testing.T) {
	contested := func(r claim.Row) claim.Row { r.Contested = true; return r }
	hidden := func(r claim.Row) claim.Row { r.Hidden = true; return r }
	old, next := at("w1", 1, claim.Started), at("w2", 2, claim.Started)
	moving, abroad := to("ams/w9", old), in("ams", at("w9", 2, claim.Started))
	for name, tt := range map[string]struct {
		rows []claim.Row
		want []string
	}{
		"no rows":                        {},
		"one region keeps its marks":     {[]claim.Row{contested(old), next}, []string{"iad/w1!", "iad/w2"}},
		"a move hides the old copy":      {[]claim.Row{moving, abroad}, []string{"ams/w9"}},
		"two regions run one id":         {[]claim.Row{old, abroad}, []string{"iad/w1!", "ams/w9!"}},
		"a hidden copy contests nothing": {[]claim.Row{hidden(old), abroad}, []string{"ams/w9"}},
		"an ended copy is not shown":     {[]claim.Row{at("w1", 1, claim.Ended), abroad}, []string{"ams/w9"}},
		"a starting copy hides and contests nothing": {
			[]claim.Row{moving, in("ams", at("w9", 2, claim.Starting))}, []string{"iad/w1", "ams/w9"},
		},
		"a copy that a move hides is no longer contested": {
			[]claim.Row{contested(moving), contested(at("w3", 1, claim.Started)), abroad},
			[]string{"iad/w3!", "ams/w9!"},
		},
		// In a hand-over, the new copy may arrive before the news that the old one is hidden.
		"a foreign row hides no row earlier than its region": {
			[]claim.Row{old, next, in("ams", at("w9", 9, claim.Started))}, []string{"iad/w1!", "iad/w2!", "ams/w9!"},
		},
	} {
		if diff := cmp.Diff(tt.want, shownAt(claim.Across(tt.rows))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
	highest := at("w3", 3, claim.Started)
	if got := claim.Across([]claim.Row{hidden(moving), abroad, highest, hidden(next)})[0].HiddenBy; got != highest {
		t.Errorf("hidden by %v, want the highest row", got)
	}
}

func TestMarkChangesACopyOfTheMachine(t *testing.T) {
	started := regionv1.MachineState_MACHINE_STATE_STARTED
	old := &regionv1.Machine{Worker: "w1", State: started, Epoch: 1, MovedTo: "ams/w9", Current: true, Routable: true}
	next := &regionv1.Machine{Worker: "w9", State: started, Epoch: 2, Current: true, Routable: true}
	all := claim.Across([]claim.Row{claim.RowOf("iad", old), claim.RowOf("ams", next)})
	got := all[0].Mark(old, "it moved")
	if got.GetCurrent() || got.GetRoutable() || !cmp.Equal(got.GetWhyNot(), []string{"it moved"}) || !old.GetCurrent() {
		t.Errorf("the old copy is %v, and was %v", got, old)
	}
	if all[1].Mark(next, "it moved") != next {
		t.Error("a machine whose marks stay is copied")
	}
}
