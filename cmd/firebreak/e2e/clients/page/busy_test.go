//go:build integration

package page

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

// busyDay returns a day with over 800 changes. Its gravest alarm is the oldest: a region did not answer.
func busyDay(now time.Time) past {
	ago := func(minutes int) int64 { return now.Add(-time.Duration(minutes) * time.Minute).UnixMilli() }
	var changes []history.Change
	over := func(from, minutes int, severity alarm.Severity, title string) {
		changes = append(changes, history.Change{What: "alarm", ID: title, Good: true, SinceMS: ago(from), AtMS: ago(from - minutes), Severity: severity, Title: title})
	}
	over(1300, 120, alarm.Critical, "Region unreachable: region fra")
	for i := range 400 {
		over(1100-2*i, 1, alarm.Warning, "Slow disk: iad/iad-2")
	}
	for i := range 12 {
		over(900-20*i, 2, alarm.Critical, "App not ready: region ams")
	}
	over(810, 5, alarm.Critical, "App not ready: region iad")
	for i := range 200 {
		worker := fmt.Sprint("ams/ams-", i)
		changes = append(changes, history.Change{What: "action", AtMS: ago(280 - i), Who: "ci", Verb: "drain", Text: "drained worker " + worker})
		over(279-i, 3, alarm.Warning, "Process not running: "+worker)
	}
	changes = append(changes, history.Change{What: "action", AtMS: ago(150), Who: "bob", Verb: "evict", Text: "evicted worker ams/ams-7"})
	slices.SortFunc(changes, func(a, b history.Change) int { return cmp.Compare(a.AtMS, b.AtMS) })
	for i := range changes {
		changes[i].Number = uint64(i + 1)
	}
	return past{from: now.Add(-48 * time.Hour), to: now, changes: changes, pointAt: func(at time.Time) (history.Point, bool) {
		p := history.Point{AtMS: at.UnixMilli(), Machines: 240, Updates: 20, P99MS: 40}
		if p.AtMS >= ago(1300) && p.AtMS < ago(1180) {
			p.Missing = 1
			p.Updates = 12
		}
		return p, true
	}}
}

func (b *browser) showsABusyDay(now time.Time, checker string) {
	b.t.Helper()
	f := healthy(now, 1)
	f.Regions[0].Covered = false
	b.open(cannedRouter(b.t, f, busyDay(now)))
	b.hasTexts(".events .what", "bob evicted", "200 × Process not running", "200 × drain by ci",
		"App not ready: region iad", "12 × App not ready: region ams", "Region unreachable: region fra")
	b.hasTexts(".panel > button", "Show all 7")
	b.hasTexts(".track g.critical text", "region fra", "12 ×", "region iad")
	b.hasTexts(".track strong", "240 last known", "–", "–")
	b.until("the machines as a level line, dashed in two places", `(d => d.split('M').length === 3 && new Set(d.match(/ [\d.]+/g)).size === 1)(
		document.querySelector('.line.partial').getAttribute('d'))`)
	b.shootOnRequest("busy")
	b.click(".events li:nth-child(5) button")
	b.hasTexts(".members p", slices.Repeat([]string{"region ams cleared after 2 min"}, 12)...)
	b.usable(checker)
}
