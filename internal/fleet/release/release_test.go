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

func TestVersionsListTheNewestFirstAndUnknownOnesLast(t *testing.T) {
	halfway := []Process{
		{"region", "iad/w1", "1.0.0"},
		{"region", "iad/w2", ""}, // down since before its peers started
		{"region", "iad/w3", "1.1.0"},
		{"global", "g1", "1.1.0"},
		{"router", "r1", "1.0.0"},
	}
	want := []Version{{"1.1.0", []string{"iad/w3", "g1"}}, {"1.0.0", []string{"iad/w1", "r1"}}, {"", []string{"iad/w2"}}}
	if diff := cmp.Diff(want, Versions(halfway)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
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
	oldest := find(t, "internal/engine/mesh/gossip/version.go", `^\tprotocolMin = uint32\((\d+)\)`)[0]
	low, _ := strconv.Atoi(oldest)
	if n, _ := strconv.Atoi(protocol); n < low || Protocol(n) > Newest {
		t.Errorf("the changelog gives release %s protocol %d, but this release supports %d to %d", previous[0], n, low, Newest)
	}
}
