package directory

import (
	"strconv"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// These constants control the alarms about the number of a region's apps.
const (
	letThroughAlarmFor = time.Hour // how long the alarm about withdrawals stays that an observing brake let through
	growthWindow       = 10 * time.Minute
	growthFactor       = 10  // alarm if there are this many times as many apps as growthWindow ago,
	minGrowth          = 200 // and at least this many more; tests in a pipeline may start that many
)

// Alarms returns the problems of the region that need an operator.
func (c *Core) Alarms(now instant.Instant) (out alarm.Findings) {
	region := string(c.cfg.Region)
	lost, base, losing := c.counts.brake(now.UnixMilli()).LossAlarm(now.UnixMilli())
	switch {
	case c.braked > 0:
		out.Raise(alarm.WithdrawalsHeld, alarm.Args{"region": region, "count": strconv.Itoa(c.braked)})
	case c.wouldHold > 0 && now.Mono-c.letThroughAt < letThroughAlarmFor:
		out.Raise(alarm.WithdrawalsLetThrough, alarm.Args{"region": region, "count": strconv.Itoa(c.wouldHold)})
	case losing && !c.Released(now):
		out.Raise(alarm.AppsLost, alarm.Args{"region": region, "count": strconv.Itoa(lost), "total": strconv.Itoa(base), "age": c.cfg.Age.String()})
	}
	if before := c.counts.present(now.UnixMilli() - growthWindow.Milliseconds()); before > 0 && c.present >= max(growthFactor*before, before+minGrowth) {
		out.Raise(alarm.AppsGrew, alarm.Args{"region": region, "before": strconv.Itoa(before), "count": strconv.Itoa(c.present)})
	}
	return out
}
