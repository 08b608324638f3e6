package cli

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/router/history"
)

func TestAnAppIsRememberedThatMovedTogetherWithOthers(t *testing.T) {
	left := []history.Change{{What: "app", Region: "iad", Name: "api", Text: "left"}, {What: "app", Region: "iad", Name: "web", Text: "left"}}
	all := []history.Change{{What: "app", Region: "iad", Name: "web", Text: "came to"}, {What: "node", Region: "iad", Name: "web", Text: "is dead"}, history.CombineApps(left)}
	var got []string
	for _, c := range changesOf("web", all) {
		got = append(got, c.String())
	}
	if want := "app web left iad; app web came to iad"; strings.Join(got, "; ") != want {
		t.Errorf("got %q, want %q", strings.Join(got, "; "), want)
	}
}

func TestExplainSaysThatMachinesWhoseChecksFailAreTried(t *testing.T) {
	one := func(health string, routable bool) explainedMachine {
		return explainedMachine{machine: machine{ID: health, State: "started", Health: health, Addresses: []string{"10.0.0.1"}, Derived: &Derived{Current: true, Routable: routable}}}
	}
	bad, good := one("failing", false), one("passing", true)
	tried := bad
	tried.Traffic, good.Traffic = true, true
	for want, x := range map[string]explanation{
		"0 of 1 machines of web get traffic; as there is no better one, edges try those whose checks fail, says": {Machines: []explainedMachine{tried}},
		"1 of 2 machines of web get traffic, says":                                                               {Machines: []explainedMachine{good, bad}, Regions: []explainedRegion{{Machines: 2, Routable: 1}}},
	} {
		var out strings.Builder
		x.App = "web"
		if err := (&env{printer: printer{format: formatTable, out: &out}}).printExplanation(x); err != nil || !strings.HasPrefix(out.String(), want) {
			t.Errorf("%v, %s", err, out.String())
		}
	}
}
