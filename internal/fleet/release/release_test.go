package release

import (
	stdcmp "cmp"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var halfway = []Process{
	{"region", "iad/w1", "z-old", 2},
	{"region", "iad/w2", "a-new", 3},
	{"region", "iad/w3", "", 0}, // down since before its peers started
	{"region", "iad/w4", "", 2}, // down, and it was too old to tell its version
	{"global", "g1", "a-new", 3},
	{"router", "r1", "z-old", 2},
	{"edge", "e1", "a-new", 0},
}

func TestVersionsListTheNewestProtocolFirstAndUnknownOnesLast(t *testing.T) {
	want := []Version{{"a-new", []string{"iad/w2", "g1", "e1"}}, {"z-old", []string{"iad/w1", "r1"}}, {"", []string{"iad/w3", "iad/w4"}}}
	if diff := cmp.Diff(want, Versions(halfway)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestAFeatureWaitsForTheOlderProcessesOfItsRole(t *testing.T) {
	nodes := []string{"iad/w1", "iad/w4"}
	want := []Wait{{features[0].what, nodes}, {features[1].what, nodes}, {features[3].what, []string{"r1"}}, {features[4].what, append(nodes, "r1")},
		{features[5].what, []string{"iad/w1", "iad/w2", "iad/w4", "g1", "r1"}}}
	if diff := cmp.Diff(want, Waits(halfway)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if got := Waits([]Process{{"router", "r1", "new", Newest}, {"router", "r2", "newer", Newest + 1}}); len(got) != 0 {
		t.Errorf("after the upgrade these wait: %v", got)
	}
}

func TestTheGuideListsWhatWaits(t *testing.T) {
	guide, err := os.ReadFile("../../../docs/guides/upgrade.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range features {
		if !strings.Contains(strings.ReplaceAll(string(guide), "`", ""), "| "+stdcmp.Or(f.role, "all three")+" | "+f.what+" |") {
			t.Errorf("the guide lacks, for role %s: %s", f.role, f.what)
		}
		if f.since <= Oldest {
			t.Errorf("every release that this one talks to has %s: remove it from the list", f.what)
		}
	}
}
