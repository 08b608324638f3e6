package gossip

import (
	"strings"
	"testing"
)

func TestSeedsThatLeadToThisNodeAreRecognized(t *testing.T) {
	for _, c := range []struct {
		seeds, bind, advertise string
		self                   bool
	}{
		{"127.0.0.1:7400", "127.0.0.1:7400", "", true},
		{"localhost:7400 [::ffff:127.0.0.1]:7400", "127.0.0.1:7400", "", true},
		{"127.0.0.9:7400 localhost:7400 0.0.0.0:7400", "0.0.0.0:7400", "203.0.113.1:7400", true},
		{"203.0.113.1:9000 [::1]:7400", ":7400", "203.0.113.1:9000", true},
		{"", "127.0.0.1:7400", "", false},
		{"127.0.0.1:7401", "0.0.0.0:7400", "", false},
		{"127.0.0.2:7400", "127.0.0.1:7400", "", false},
		{"203.0.113.1:7400 203.0.113.2:7400", "0.0.0.0:7400", "203.0.113.1:7400", false},
		{"127.0.0.1:7400", "127.0.0.1:0", "", false},
		{"127.0.0.1:7400 nonsense", "127.0.0.1:7400", "", false},
	} {
		if got := SeedsAreSelf(t.Context(), strings.Fields(c.seeds), c.bind, c.advertise); got != c.self {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
