package release

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var halfway = []Process{
	{"region", "iad/w1", "z-old", 2},
	{"region", "iad/w2", "a-new", 3},
	{"region", "iad/w3", "", 0}, // down since before its peers started
	{"region", "iad/w4", "", 2}, // down, and it was too old to report its version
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
		{features[5].what, []string{"iad/w1", "iad/w2", "iad/w4", "g1", "r1"}},
		{features[6].what, []string{"iad/w1", "iad/w2", "iad/w4"}}, {features[7].what, []string{"r1"}}, {features[8].what, []string{"g1"}}}
	if diff := cmp.Diff(want, Waits(halfway)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if got := Waits([]Process{{"router", "r1", "new", Newest}, {"router", "r2", "newer", Newest + 1}}); len(got) != 0 {
		t.Errorf("after the upgrade these wait: %v", got)
	}
}

func TestNoFeatureIsInEverySupportedRelease(t *testing.T) {
	for _, f := range features {
		if f.since <= Oldest {
			t.Errorf("every supported release has %s: remove it from the list", f.what)
		}
	}
}

// find returns the groups of the first match in a file of the repository, ignoring backquotes.
func find(t *testing.T, file, pattern string) []string {
	t.Helper()
	text, err := os.ReadFile("../../../" + file)
	if err != nil {
		t.Fatal(err)
	}
	match := regexp.MustCompile("(?m)" + pattern).FindStringSubmatch(strings.ReplaceAll(string(text), "`", ""))
	if match == nil {
		t.Fatalf("%s has no line that matches %s", file, pattern)
	}
	return match[1:]
}

func TestTheChangelogsTableOfReleasesMatchesTheCode(t *testing.T) {
	row := func(number string) (commit, format, protocol string) {
		name := regexp.QuoteMeta(strings.TrimSuffix(number, ".0"))
		cells := find(t, "CHANGELOG.md", `^\| `+name+` \| ([^|]*) \| (\d+) \| (\d+) \|`)
		return cells[0], cells[1], cells[2]
	}

	_, format, protocol := row(Number)
	if want := find(t, "internal/engine/store/sqlite/layout.go", `^const format = (\d+)`)[0]; format != want {
		t.Errorf("the changelog gives release %s data format %s, want %s", Number, format, want)
	}
	if protocol != fmt.Sprint(Newest) {
		t.Errorf("the changelog gives release %s protocol %s, want %d", Number, protocol, Newest)
	}

	previous := find(t, ".ci/previous", `^version=(\S+)\ncommit=(\S+)`)
	commit, _, protocol := row(previous[0])
	if len(commit) < 7 || !strings.HasPrefix(previous[1], commit) {
		t.Errorf("the changelog gives release %s commit %s, but .ci/previous builds %s", previous[0], commit, previous[1])
	}
	if n, _ := strconv.Atoi(protocol); Protocol(n) < Oldest || Protocol(n) > Newest {
		t.Errorf("the changelog gives release %s protocol %d, but this release supports %d to %d", previous[0], n, Oldest, Newest)
	}
}
