package chain

import "time"

// MergedAfter reports whether the checkpoints that followed the one of a time were merged, because of
// their age or to free space. Only the last of them can then be restored.
func (c *Chain) MergedAfter(at time.Time) bool {
	states := c.states()
	for i := 1; i < len(states); i++ {
		if states[i-1].at.Equal(at) && states[i].at.After(at) {
			return states[i].to > states[i-1].to+1
		}
	}
	return false
}
