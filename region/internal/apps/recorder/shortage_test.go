package recorder

import (
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphealth"
)

func (n *node) expectShort(want bool, when string) {
	n.t.Helper()
	if apps, count := n.ShortApps(); (len(apps) > 0) != want || int(count) != len(apps) {
		n.t.Errorf("%s: the short apps are %v, of %d", when, apps, count)
	}
}

func TestAnAppIsNamedOnceItHasBeenShortForHalfAMinute(t *testing.T) {
	withNode(t, func(n *node) {
		n.counts(apphealth.Count{Healthy: 1, Failing: 3}, 25*time.Second)
		n.expectShort(false, "before that")
		n.counts(apphealth.Count{Healthy: 1, HostDown: 2}, 10*time.Second)
		n.expectShort(true, "after 35 s with two causes")
		n.setBehind(true)
		n.counts(apphealth.Count{Healthy: 1, HostDown: 2}, 10*time.Second)
		n.expectShort(false, "at a node that has fallen behind")
		n.setBehind(false)
		n.counts(apphealth.Count{Healthy: 1, HostDown: 2}, 2*time.Second)
		n.expectShort(true, "when it has caught up")
		n.counts(apphealth.Count{}, 2*time.Second)
		n.expectShort(false, "after the app has left")
		n.counts(apphealth.Count{Failing: 1}, 25*time.Second)
		n.expectShort(false, "at the start of the next fault")
	})
}

func TestDeploysDrainsAndJobsAreNoShortage(t *testing.T) {
	withNode(t, func(n *node) {
		for when, count := range map[string]apphealth.Count{
			"half of the machines fail":              {Healthy: 2, Failing: 2},
			"all machines are drained":               {OutOfService: 4},
			"a deploy starts beside the old ones":    {Healthy: 4, Starting: 4},
			"a deploy replaces all machines at once": {Starting: 4, OutOfService: 4},
		} {
			n.counts(apphealth.Count{Healthy: 1}, 2*time.Second)
			n.counts(count, 9*time.Minute)
			n.expectShort(false, when)
		}
		for range 30 {
			n.counts(apphealth.Count{}, 2*time.Second)
			n.counts(apphealth.Count{Failing: 1}, 20*time.Second)
			n.expectShort(false, "one job after the other")
		}
	})
}

func TestACrashLoopIsAShortageAfterTenMinutes(t *testing.T) {
	withNode(t, func(n *node) {
		n.counts(apphealth.Count{Healthy: 1, Starting: 3}, 10*time.Minute+2*time.Second)
		n.expectShort(true, "after ten minutes")
	})
}
