package history

import (
	"fmt"
	"strings"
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

func TestAStoredChangeIsReadUnderEachOfItsKeys(t *testing.T) {
	for _, key := range []string{"change", "spill", "per_app"} {
		line := string(record{Change: &Change{Number: 7, What: "spill", Name: "web"}, Number: 7}.encode())
		s := newState()
		err := decode(strings.NewReader(strings.Replace(line, `"change":`, `"`+key+`":`, 1)), s)
		if found, _ := s.find(Query{App: "web"}); err != nil || len(found) != 1 || found[0].What != "spill" {
			t.Errorf("%s: read %v, %v", key, found, err)
		}
	}
}
