//go:build integration

package page

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

// The cases share one browser, which takes longer to start than they take to run.
func TestThePageShowsTheHealthThatItIsGiven(t *testing.T) {
	b, checker, now := openBrowser(t), readChecker(t), time.Now()
	b.look(1240, 900, "light")
	b.showsAlarms(now, checker)
	b.showsWarnings(now, checker)
	b.showsAFailingApp(now, checker)
	b.showsManyEdges(now, checker)
	b.showsTheDayOfAnApp(now, checker)
	b.showsHosts(now, checker)
	b.showsManyApps(now, checker)
	b.showsABusyDay(now, checker)
	b.showsRoutes(now, checker)
	b.showsLastNight(now, checker)
	b.showsAYoungFleet(now)
	for _, err := range b.alarms() {
		t.Errorf("the page complains: %s", err)
	}
}

// hasTexts waits until the visible elements of a selector have these texts, in this order.
// A text is given by a part of it.
func (b *browser) hasTexts(selector string, parts ...string) {
	b.t.Helper()
	want := ""
	for _, part := range parts {
		want += quote(part) + ","
	}
	found := fmt.Sprintf("[...document.querySelectorAll(%s)].filter(e => e.checkVisibility()).map(e => e.textContent)", quote(selector))
	if b.within(20*time.Second, fmt.Sprintf("%s.length === %d && [%s].every((part, i) => %[1]s[i].includes(part))", found, len(parts), want)) != "" {
		var got []string
		b.eval(found, &got)
		b.t.Fatalf("%s is %q, want %q", selector, got, parts)
	}
}

func (b *browser) click(selector string) {
	b.t.Helper()
	b.eval(fmt.Sprintf("document.querySelector(%s).click()", quote(selector)), nil)
}

func (b *browser) showsAlarms(now time.Time, checker string) {
	b.t.Helper()
	check := alarm.Step{Text: "Check it", Command: []string{"firebreak", "explain", "it's a $name", "", "a-1_b.c:d/e@f%g+h=i,j", "é"}, Host: "iad/iad-2"}
	evict := alarm.Step{Text: "If it is gone", Command: []string{"firebreak", "worker", "evict", "iad/iad-2"}, Destroys: true}
	f := healthy(now, 1)
	f.Coverage[0].State, f.Regions[0].Covered = coverage.Stale, false
	f.Alarms = []alarm.Alarm{{
		ID: "down", Severity: alarm.Critical, Title: "Nodes are down: iad/iad-2", Where: []string{"iad/iad-2"}, Text: wild[0],
		SinceMS: now.Add(-12 * time.Minute).UnixMilli(), Steps: []alarm.Step{check, evict},
		Effects: []alarm.Alarm{alarm.New(alarm.Crashes, []string{"iad/iad-1"}, nil)},
	}}
	for _, cause := range []alarm.Cause{alarm.DiskSlow, alarm.DiskLow, alarm.CertificateExpires} {
		one := alarm.New(cause, []string{"global-1"}, alarm.Args{"path": "/data", "date": "Monday"})
		one.ID = string(cause)
		f.Alarms = append(f.Alarms, one)
	}
	b.open(cannedRouter(b.t, f, past{from: now.Add(-time.Hour), to: now}))
	b.hasTexts("h1", f.Headline)
	b.hasTexts(".alarm h2", "Nodes are down: iad/iad-2", "Slow disk: global-1", "Disk almost full", "Certificate expires")
	b.hasTexts(".alarm .badge", "critical", "major", "major", "minor")
	b.hasTexts("article[data-key=down] > p", "for 12 min", wild[0])
	b.hasTexts(".command:has(.copy)", check.Line()+"Copyon the host of iad/iad-2")
	b.hasTexts(".danger code", evict.Line())
	b.hasTexts(".region .condition", "May be stale")
	b.hasTexts(".events .lasts", "open", "open", "open", "open for 12 min")

	b.eval("navigator.clipboard.writeText = async text => { window.copied = text; }; 0", nil)
	b.click(".copy")
	b.until("that it copied the command", "copied === "+quote(check.Line()))
	b.eval("navigator.clipboard.writeText = undefined", nil)
	b.click(".copy")
	b.until("the command as selected, without a clipboard", "getSelection().toString() === "+quote(check.Line()))

	b.hasTexts(".effects strong")
	b.click(".effects summary")
	b.hasTexts(".effects strong", "Process keeps crashing: iad/iad-1")
	b.usable(checker)
	b.follows(".region .whole")
	b.hasTexts("h1, .alarm h2", "answers, but may be stale", "Nodes are down")
}

func (b *browser) showsManyEdges(now time.Time, checker string) {
	b.t.Helper()
	f := healthy(now, 500)
	f.Edges[399].State, f.Edges[399].StateAgeMS = "unreachable", 180_000
	f.Edges[299].MapAgeMS = 45_000
	b.open(cannedRouter(b.t, f, past{from: now, to: now}))
	b.hasTexts("#edges", "499 of 500 up")
	b.hasTexts("[data-key=edges] tbody tr", "edge-400not seen for 3 min", "edge-300up45 s old", "edge-1upcurrentrouter-1v1", "edge-2", "edge-3")
	b.click("[data-key=edges] p a")
	b.hasTexts("main button", "Show 400 more edges")
	b.eval("document.querySelector('main input').focus()", nil)
	b.must("Input.insertText", map[string]any{"text": "edge-50"}, nil)
	b.hasTexts("tbody th", "edge-50", "edge-500")
	b.until("that the keyboard stays in the filter", "document.activeElement.value === 'edge-50'")
	b.usable(checker)
}

// moveCursor presses a key on the timeline, and returns its text once the page has drawn it.
func (b *browser) moveCursor(key string, code int) (text string) {
	b.t.Helper()
	const shown = "document.querySelector('.strip').getAttribute('aria-valuetext')"
	const cursor = "(" + shown + ".startsWith('now') ? 'now' : document.querySelector('.strip').getAttribute('aria-valuenow'))"
	var before string
	b.eval(cursor, &before)
	b.press(key, code, "")
	b.until("the cursor at another time after "+key, cursor+" !== "+quote(before))
	b.eval(shown, &text)
	return text
}

func (b *browser) showsLastNight(now time.Time, checker string) {
	b.t.Helper()
	b.open(cannedRouter(b.t, healthy(now, 3), lastNight(now, history.Point{Machines: 240, Updates: 20, P99MS: 40})))
	b.hasTexts("#timeline", "The last 24 hours")
	b.hasTexts(".events li", "bob evicted", "Process not running: ams/ams-4cleared after 44 min", "and ams/ams-4major after 42 min",
		"alice applied schema", "Disk almost full", "This router was downfor 35 min")
	b.until("the gap as unknown, in the ribbon and the curves",
		"document.querySelector('.track .good ~ .gap') !== null && document.querySelector('.line').getAttribute('d').split('M').length === 3")
	b.usable(checker)

	b.eval("document.querySelector('.strip').focus()", nil)
	b.moveCursor("Home", 36)
	for said := false; !said; { // the keys stop at each event, and at round times
		text := b.moveCursor("ArrowRight", 39)
		said = strings.Contains(text, "alice applied schema 14")
		if strings.HasPrefix(text, "now") {
			b.t.Fatal("the arrow keys pass the action of alice")
		}
	}
	b.hasTexts(".events .marked", "alice")

	b.look(390, 844, "light")
	b.until("the strip at the width of a phone", "document.querySelector('.track .good').getBoundingClientRect().width < 390")
	var finger struct{ X, Y float64 }
	b.eval("(r => ({x: r.x + r.width / 2, y: r.y + 5}))(document.querySelector('.track .warning').getBoundingClientRect())", &finger)
	b.must("Input.dispatchTouchEvent", map[string]any{"type": "touchStart", "touchPoints": []map[string]float64{{"x": finger.X, "y": finger.Y}}}, nil)
	b.must("Input.dispatchTouchEvent", map[string]any{"type": "touchEnd", "touchPoints": []any{}}, nil)
	b.hasTexts(".events .marked", "Disk almost full")
	b.look(1240, 900, "light")

	b.click(".switch button:last-child")
	b.hasTexts(".panel > button", "Show all 8")
	b.click(".switch button:first-child")
	b.hasTexts(".panel > p", "No alarms and no operator actions")
}

func (b *browser) showsAYoungFleet(now time.Time) {
	b.t.Helper()
	f, begun := healthy(now, 0), now.Add(-10*time.Minute)
	f.Regions[0].P99MS = 93_702
	b.open(cannedRouter(b.t, f, past{from: begun, to: now}))
	b.hasTexts("#timeline", begun.UTC().Format("15:04")+" UTC, when this router’s history begins")
	b.hasTexts(".slow", "1 min 34 s slow")
	b.follows(".region .whole")
	b.hasTexts(".slow", "p99 1 min 34 s: slow")
}
