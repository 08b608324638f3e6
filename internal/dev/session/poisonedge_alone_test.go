//go:build alone

package session

import "testing"

// An edge bypasses a router that stalls for 0.7 s, so this test needs a quiet machine.
func TestARowThatPoisonsEdgesCostsTwoWithCanaries(t *testing.T) {
	poisonEdges(t, poisonCase{how: "hang", lost: 2}, poisonCase{how: "crash", lost: 2})
}
