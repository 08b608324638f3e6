//go:build alone

package spot

import "testing"

// It runs alone, because a host that gets no processor would expire.
func TestEveryHostIsReplacedAndNobodyActs(t *testing.T) {
	play(t, 1, oldestFirst)
}
