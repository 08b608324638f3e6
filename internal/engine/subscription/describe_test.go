package subscription_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/subscription"
)

func TestDescriptionsOfLongQueriesAreNotKept(t *testing.T) {
	n := newNode(t, subscription.Config{})
	n.watch("SELECT id FROM m")
	short := subscription.Described(n.e)
	n.watch("SELECT id FROM m WHERE id <> '" + strings.Repeat("x", 1<<16) + "'")
	if long := subscription.Described(n.e); short == 0 || long > short+8<<10 {
		t.Errorf("%d bytes are kept of a short query, %d with a long one", short, long)
	}
}
