package timeline

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

func TestAnotherRouterTellsAChangeOnce(t *testing.T) {
	var told seenChanges
	var got []string
	hear := func(atS int64, what, name, text string) {
		c := history.Change{AtMS: 1000 * atS, What: what, Region: "iad", Name: name, Text: text}
		if c, ok := told.unseen(c); ok {
			got = append(got, fmt.Sprint(atS, " ", c))
		}
	}
	many := func(atS int64, from, to int) {
		var all []history.Change
		for i := from; i < to; i++ {
			all = append(all, history.Change{AtMS: 1000 * atS, What: "app", Region: "iad", Name: fmt.Sprint("app-", i), Text: "left"})
		}
		if c, ok := told.unseen(history.CombineApps(all)); ok {
			got = append(got, fmt.Sprint(atS, " ", c))
		}
	}
	hear(100, "node", "w1", "is dead")
	hear(110, "node", "w1", "is alive")
	hear(120, "node", "w1", "is dead")
	hear(121, "region", "", "is not covered: it said nothing for 16 s")
	hear(122, "alarm", "iad/w1", "the log has 7 bytes")
	many(123, 0, 20)
	told.newConnection()
	hear(103, "node", "w1", "is dead")
	hear(108, "node", "w1", "is alive")
	hear(118, "region", "", "is not covered: it said nothing for 18 s")
	many(122, 0, 12)
	hear(125, "node", "w1", "is dead")
	hear(126, "alarm", "iad/w1", "the log has 9 bytes")
	many(126, 12, 24)
	hear(127, "node", "w1", "is alive")
	hear(500, "node", "w1", "is dead")
	want := "100 node iad/w1 is dead; 110 node iad/w1 is alive; 120 node iad/w1 is dead; " +
		"121 region iad is not covered: it said nothing for 16 s; 122 iad/w1: the log has 7 bytes; 123 20 apps left iad: app-0, app-1, app-2 and 17 more; " +
		"126 4 apps left iad: app-20, app-21, app-22 and 1 more; 127 node iad/w1 is alive; 500 node iad/w1 is dead"
	if strings.Join(got, "; ") != want {
		t.Errorf("got  %s\nwant %s", strings.Join(got, "; "), want)
	}
}
