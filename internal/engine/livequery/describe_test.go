package livequery_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/livequery"
)

func TestDescriptionsOfLongQueriesAreNotKept(t *testing.T) {
	n := newNode(t, livequery.Config{})
	n.watch("SELECT id FROM m")
	short := livequery.Described(n.e)
	n.watch("SELECT id FROM m WHERE id <> '" + strings.Repeat("x", 1<<16) + "'")
	if long := livequery.Described(n.e); short == 0 || long > short+8<<10 {
		t.Errorf("%d bytes are kept of a short query, %d with a long one", short, long)
	}
}
