//go:build integration

package region_test

import (
	"sync/atomic"
	"testing"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestAnAppWithoutTrafficIsAnAlarm(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	var ahead atomic.Int64
	c.now = map[string]func() time.Time{"w1": func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }}
	n := c.start("w1")
	bare, fails := mach("m1", "web"), mach("m2", "api")
	bare.Addresses = nil
	fails.Health = regionv1.HealthStatus_HEALTH_STATUS_FAILING
	n.publish(bare, fails, mach("m3", "fine"))
	eventually(t, "both are alarms after a while", func() bool {
		ahead.Add(int64(time.Second))
		return n.warns(`app "web" `, "it has no address") && n.warns(`app "api"`, "its health is failing")
	})
	if n.warns(`"fine"`) {
		t.Error("an app that gets traffic is an alarm")
	}
	n.publish(mach("m1", "web"))
	eventually(t, "the alarm ends", func() bool { return !n.warns(`"web"`) })
}
