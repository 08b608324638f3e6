package decision_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/decision"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

var start = time.Unix(1_800_000_000, 0).UTC()

func at(seconds int, host, app, home string) route.Decision {
	return route.Decision{Pattern: route.Pattern{Host: host}, App: app, Home: home, At: start.Add(time.Duration(seconds) * time.Second)}
}

func TestMergingKeepsTheLatestAndForgetsOnlyOldRemovals(t *testing.T) {
	type list = []route.Decision
	accepted := at(1, "a.x", "web", "")
	exception := at(2, "a.x", "", "iad")
	removed := at(3, "a.x", "", "")
	for name, c := range map[string]struct{ own, received, want list }{
		"a sender that knows nothing":  {list{accepted}, nil, list{accepted}},
		"a sender that is behind":      {list{accepted}, list{at(0, "a.x", "old", "")}, list{accepted}},
		"all homes replace one":        {list{at(0, "a.x", "old", "iad")}, list{accepted}, list{accepted}},
		"an exception does not expire": {list{accepted, exception}, nil, list{accepted, exception}},
		"an edge that was off":         {list{accepted}, list{removed}, list{removed}},
		"a dropped removal":            {list{removed}, nil, nil},
	} {
		if got := decision.Merge(c.own, c.received, start.Add(7*route.KeepFor)); !slices.Equal(got, c.want) {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestADecisionWinsAlthoughTheClockWasSetBack(t *testing.T) {
	all, d, err := decision.Add([]route.Decision{at(3600, "a.x", "old", "iad")}, at(0, "a.x", "web", ""), start)
	if err != nil || !slices.Equal(all, []route.Decision{d}) || d.App != "web" {
		t.Errorf("%+v, %v", all, err)
	}
}

func TestAFullListHasRoomADayAfterARemoval(t *testing.T) {
	var all []route.Decision
	for i := range decision.Max {
		all = append(all, at(i-decision.Max, fmt.Sprintf("a%d.x", i), "web", ""))
	}
	all, _, err := decision.Add(all, at(0, "a7.x", "", ""), start)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := decision.Add(all, at(0, "b.x", "web", ""), start); !errors.Is(err, decision.ErrFull) {
		t.Errorf("at once: %v", err)
	}
	if all, _, err = decision.Add(all, at(0, "b.x", "web", ""), start.Add(route.KeepFor)); err != nil || len(all) != decision.Max {
		t.Errorf("after a day: %d decisions, %v", len(all), err)
	}
}

func FuzzAValidDecisionCanBeSavedAndSent(f *testing.F) {
	f.Add("Shop.example.com/api/", "web", "iad", int64(1))
	f.Add("a.x", "", "", int64(1)<<62)
	f.Fuzz(func(t *testing.T, pattern, app, home string, stamp int64) {
		all := decision.Decode(&globalv1.RouteDecisions{Decisions: []*globalv1.RouteDecision{{Route: pattern, App: app, Home: home, AtUnixMs: stamp}}})
		if _, err := json.Marshal(all); err != nil || !slices.Equal(all, decision.Decode(decision.Encode(all))) {
			t.Errorf("%+v, %v", all, err)
		}
	})
}
