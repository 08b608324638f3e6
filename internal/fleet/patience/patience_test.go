package patience

import (
	"testing"
	"time"
)

// Each rule holds only while one time stays below another.
func TestTheTimesFitEachOther(t *testing.T) {
	for _, c := range []struct {
		rule        string
		short, long time.Duration
	}{
		{"a row that survives is never a hold", Survival, Hold},
		{"a hold is listed before it is an alarm", Hold, Alarm},
		{"a retry after a death has time for its trial", Survival, Retry},
		{"a router waits for a proxy that hangs, restarts and survives its retry", Hang + Retry + Survival, Return},
		{"a proxy finds a ready node before it turns to a router", ReadyNode, Node},
		{"an edge waits longer for a new app than its router for a silent region", QuietRegion, NewApp},
		{"one lost probe does not make a host unreachable", ProbeAnswer, Unreachable},
		{"one slow witness is no fault of the network", Witness + Probe, WitnessGap},
	} {
		if c.short >= c.long {
			t.Errorf("%s: %v is not below %v", c.rule, c.short, c.long)
		}
	}
}
