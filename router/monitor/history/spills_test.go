package history

import (
	"bytes"
	"fmt"
	"testing"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func TestTheEdgesOfOneHomeCauseOneSpill(t *testing.T) {
	calm := &routerv1.EdgeReport{Place: &routerv1.Place{Home: "iad"}}
	spilling := &routerv1.EdgeReport{Place: calm.GetPlace(), Spills: []*routerv1.Spill{{App: "web", Percent: 80}}}
	var spills Spills
	runs := false
	observe := func(want string, reports ...*routerv1.EdgeReport) {
		t.Helper()
		if got := fmt.Sprint(spills.Observe(reports, func(string, string) bool { return runs })); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	observe("[app web spills 80 % of its traffic out of iad]", spilling, spilling)
	observe("[]", calm) // it has restarted
	runs = true
	observe("[]", calm, spilling)
	observe("[]") // no edge is connected
	observe("[app web no longer spills out of iad]", calm)
	observe("[]", calm)
}

func TestASpillIsStoredUnderAKeyThatOlderReleasesSkip(t *testing.T) {
	line := record{Change: &Change{Number: 7, What: "spill", Name: "web"}}.encode()
	if bytes.Contains(line, []byte(`"change"`)) {
		t.Errorf("release 0.4 would call this line damaged: %s", line)
	}
	s := newState()
	err := decode(bytes.NewReader(line), s)
	if found, _ := s.find(Query{App: "web"}); err != nil || len(found) != 1 || found[0].What != "spill" {
		t.Errorf("read %v, %v", found, err)
	}
}
