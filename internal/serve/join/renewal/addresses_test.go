package renewal

import (
	"strings"
	"testing"

	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

func TestAddressesInUseAreThoseOfTheFileLessTheGonePlusTheLearned(t *testing.T) {
	configured := []string{"a:1", "b:1"}
	var l Learned
	for _, step := range []struct{ what, from, told, gone, want string }{
		{"a new one", "a:1", "a:1 b:1 c:1", "", "a:1 b:1 c:1"},
		{"one of the file is not listed", "a:1", "a:1 c:1", "", "a:1 b:1 c:1"},
		{"one of the file is gone", "a:1", "a:1 c:1", "b:1", "a:1 c:1"},
		{"it stays gone", "a:1", "a:1 c:1", "", "a:1 c:1"},
		{"an empty list", "a:1", "", "", "a:1 c:1"},
		{"the one that answers stays", "c:1", "d:1", "a:1 c:1", "d:1 c:1"},
		{"one of the file is back", "d:1", "b:1 d:1", "", "b:1 d:1"},
	} {
		l = l.withDirections(&issuerv1.Directions{Globals: strings.Fields(step.told), Gone: strings.Fields(step.gone)},
			step.from, configured)
		if got := strings.Join(l.inUse(configured, l.Globals), " "); got != step.want {
			t.Errorf("%s: %s, want %s", step.what, got, step.want)
		}
	}
	if got := (Learned{Gone: configured}).inUse(configured, nil); len(got) != 2 {
		t.Errorf("with all gone: %v", got)
	}
}
