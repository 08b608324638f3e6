package history

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// did returns an action in iad, ago before now. The first word of its text is its verb.
func did(ago time.Duration, text string) *clusterv1.Action {
	verb, _, _ := strings.Cut(text, " ")
	return &clusterv1.Action{AtUnixMs: time.Now().Add(-ago).UnixMilli(), Who: "alice", Verb: verb, Text: text, Region: "iad"}
}

func offering(region, name string, actions ...*clusterv1.Action) overview.Node {
	return overview.Node{Region: region, Name: name, Status: &regionv1.StatusResponse{Facts: &clusterv1.Facts{Actions: actions}}}
}

func fleetOf(nodes ...overview.Node) *overview.Fleet { return &overview.Fleet{Nodes: nodes} }

func TestAnActionIsRecordedOnceAlsoOverRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, first := t.TempDir(), did(0, "evicted w3")
		for range 3 {
			l, stop := start(t, dir)
			l.Observe(fleetOf(offering("iad", "w1", first), overview.Node{Name: "without a status"}))
			stop()
			time.Sleep(time.Hour)
		}
		missed := did(50*time.Minute, "evicted w4")
		l, _ := start(t, dir)
		l.Observe(fleetOf(offering("iad", "w1", first, missed)))
		l.Observe(fleetOf(offering("iad", "w1", first))) // an older status, through another gateway
		l.Observe(fleetOf(offering("iad", "w1", first, missed)))
		list := changes(l, "action")
		expect(t, list, "alice evicted w3 (through iad/w1)", "alice evicted w4 (through iad/w1)")
		if at := list[len(list)-1].AtMS; at != missed.GetAtUnixMs() {
			t.Errorf("its time is %d, want that of the process, %d", at, missed.GetAtUnixMs())
		}
	})
}

func TestTheSameActionOnManyProcessesIsOneChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Config{})
		g1 := offering("", "g1", did(9*time.Second, "reseeded iad"))
		l.Observe(fleetOf(offering("iad", "w1", did(8*time.Second, "reseeded iad")), g1))
		l.Observe(fleetOf(offering("iad", "w2", did(7*time.Second, "reseeded iad")), g1))
		l.Observe(fleetOf(
			offering("", "g1", did(6*time.Second, "drained iad"), did(5*time.Second, "undrained iad")),
			offering("", "g2", did(4*time.Second, "drained iad")),
		))
		expect(t, changes(l, "action"),
			"alice reseeded iad (through g1)", "alice drained iad (through g1)", "alice undrained iad (through g1)", "alice drained iad (through g2)")
	})
}

func TestARegionReportsOnlyItsOwnActions(t *testing.T) {
	l := New(Config{})
	fleetWide := did(time.Second, "forgot edge e1")
	fleetWide.Region = ""
	l.Observe(fleetOf(offering("ams", "w1", fleetWide, did(0, "removed iad"))))
	expect(t, changes(l, "action"))
}

func TestActionsAreCleanedAndBounded(t *testing.T) {
	l := New(Config{})
	var all []*clusterv1.Action
	for i := range 2 * maxOffered {
		all = append(all, did(time.Duration(-i)*time.Hour, "\x1b[2J\n\u202e"+strings.Repeat("é", maxLine)))
	}
	l.Observe(fleetOf(offering("iad", "w1", all...)))
	list := changes(l, "action")
	c := list[0]
	if len(list) != maxOffered || len(c.Text) > maxLine || !utf8.ValidString(c.Text) || strings.ContainsAny(c.String(), "\x1b\n\u202e") || c.AtMS > time.Now().UnixMilli() {
		t.Errorf("got %d changes, such as %+v", len(list), c)
	}
}

func TestAClockThatWasAheadHidesNoLaterAction(t *testing.T) {
	l := New(Config{})
	ahead := did(-24*time.Hour, "evicted w3")
	for _, a := range []*clusterv1.Action{ahead, ahead, did(0, "evicted w4")} {
		l.Observe(fleetOf(offering("iad", "w1", a)))
	}
	expect(t, changes(l, "action"), "alice evicted w3 (through iad/w1)", "alice evicted w4 (through iad/w1)")
}
