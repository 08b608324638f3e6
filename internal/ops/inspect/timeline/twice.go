package timeline

import (
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

// sameEvent is the longest time between a change of a node or region and the alarm that says
// the same.
const sameEvent = 30 * time.Second

// contactAlarms has the recent changes of alarms about nodes and regions that do not
// answer. A router also records these as changes of the node or region. People need one line.
type contactAlarms []history.Change

// add remembers c if it is such an alarm.
func (t *contactAlarms) add(c history.Change) {
	switch c.Kind {
	case alarm.NodeSilent, alarm.GlobalSilent, alarm.RegionSilent, alarm.RegionUnreported:
		*t = slices.DeleteFunc(*t, func(old history.Change) bool { return c.AtMS-old.AtMS > 2*sameEvent.Milliseconds() })
		*t = append(*t, c)
	}
}

// cover reports whether c is a change of a node or region that one of the alarms repeats.
func (t contactAlarms) cover(c history.Change) bool {
	var place string
	switch c.What {
	case "node":
		if !strings.HasPrefix(c.Text, "is ") { // no alarm says that it has joined, left or expired
			return false
		}
		place = alarm.NodePath(c.Region, c.Name)
	case "region":
		place = "region " + c.Region
	default:
		return false
	}
	return slices.ContainsFunc(t, func(a history.Change) bool {
		return a.Good == c.Good && max(a.AtMS-c.AtMS, c.AtMS-a.AtMS) <= sameEvent.Milliseconds() && slices.Contains(a.Where, place)
	})
}
