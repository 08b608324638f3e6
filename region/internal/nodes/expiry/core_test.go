package expiry_test

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/expiry"
)

var limits = expiry.Limits{Expire: time.Minute, Retire: 10 * time.Minute, Evict: 24 * time.Hour}

// node observes one host, h. A router watches it unless the test says otherwise.
type node struct {
	*expiry.Core
	t      *testing.T
	now    time.Duration
	absent []expiry.Absent

	noRouter, reached bool
}

func newNode(t *testing.T, saved map[record.Node]expiry.Silence) *node {
	n := &node{Core: expiry.NewCore(limits, saved), t: t, absent: []expiry.Absent{{Name: "h", LastWrite: "1"}}}
	n.Step(0, n.absent, nil)
	return n
}

func (n *node) pass(d time.Duration) {
	for end := n.now + d; n.now < end; {
		if !n.noRouter {
			n.Watched()
		}
		if n.reached {
			n.Reached("h")
		}
		n.now += time.Second
		n.Step(n.now, n.absent, nil)
	}
}

// after lets time pass, and checks the state of h.
func (n *node) after(d time.Duration, want string) {
	n.t.Helper()
	n.pass(d)
	got := "counts"
	if slices.Contains(n.Overdue(), "h") {
		got = "overdue"
	} else if n.Retired("h") {
		got = "retired"
	} else if n.Expired("h") {
		got = "expired"
	}
	if got != want {
		n.t.Errorf("at %v the state is %q, want %q", n.now, got, want)
	}
}

func (n *node) counts() map[record.Node]expiry.Silence { return n.Silences(n.Absent()) }

func TestAHostExpiresAfterAMinuteIsRetiredAfterTenAndEvictedAfterADay(t *testing.T) {
	n := newNode(t, nil)
	n.after(time.Minute-time.Second, "counts")
	n.after(time.Second, "expired")
	n.after(9*time.Minute-time.Second, "expired")
	n.after(time.Second, "retired")
	n.after(24*time.Hour-10*time.Minute-time.Second, "retired")
	n.after(time.Second, "overdue")
	n.noRouter = true
	n.after(time.Minute, "retired")
}

func TestAHostExpiresOnlyIfARouterMissesItToo(t *testing.T) {
	for name, hold := range map[string]func(*node) *bool{
		"no router":           func(n *node) *bool { return &n.noRouter },
		"a router reaches it": func(n *node) *bool { return &n.reached },
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, nil)
			*hold(n) = true
			n.after(30*time.Minute, "counts")
			*hold(n) = false
			n.after(time.Minute, "expired")
			n.after(8*time.Minute, "expired")
		})
	}
}

func TestAHostThatSpeaksIsBack(t *testing.T) {
	for name, speak := range map[string]func(*node){
		"to a peer":   func(n *node) { n.Step(n.now, nil, nil) },
		"to a router": func(n *node) { n.Reached("h") },
		"by a write":  func(n *node) { n.absent[0].LastWrite = "2" },
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, nil)
			n.after(time.Hour, "retired")
			speak(n)
			n.after(time.Second, "counts")
			n.after(50*time.Second, "counts")
		})
	}
}

func TestAnOrderlyStopRetiresAHostUntilARouterReachesIt(t *testing.T) {
	n := newNode(t, nil)
	n.absent[0].Stopped = true
	n.after(time.Second, "retired")
	n.Reached("h")
	n.after(50*time.Second, "counts")
}

func TestAReportFromTheBeginningOfASilenceExpiresNobody(t *testing.T) {
	n := newNode(t, nil)
	n.pass(10 * time.Second)
	n.noRouter = true
	n.after(time.Hour, "counts")
}

func TestAHostFromACheckpointIsRetiredUntilItSpeaks(t *testing.T) {
	n := newNode(t, nil)
	n.absent = nil
	n.Restored("h", "1")
	n.after(time.Second, "retired")
	n.absent = []expiry.Absent{{Name: "h", LastWrite: "1"}}
	n.after(time.Second, "retired")
	peer := newNode(t, nil)
	peer.Adopt(n.counts())
	peer.after(0, "retired")
	n.Step(n.now, nil, []record.Node{"h"})
	n.Restored("h", "1")
	n.after(time.Second, "counts")
}

func TestAHostFromACheckpointIsRetiredAtOnce(t *testing.T) {
	n := newNode(t, nil)
	n.Restored("h", "1")
	n.Step(n.now, []expiry.Absent{{Name: "h", LastWrite: "1"}}, nil)
	if !n.Retired("h") {
		t.Error("the host is not retired")
	}
}

func TestASuspendedNodeExpiresNobody(t *testing.T) {
	n := newNode(t, nil)
	for range 5 {
		n.now += 50 * time.Second
		n.after(time.Second, "counts")
	}
}

func TestTheCountOutlivesTheNodes(t *testing.T) {
	n := newNode(t, nil)
	for range 23 {
		n.pass(time.Hour)
		successor := newNode(t, nil)
		successor.Adopt(n.counts())
		successor.after(0, "retired")
		n = successor
	}
	n.after(time.Hour, "overdue")
	restarted := newNode(t, n.counts())
	restarted.after(9*time.Minute, "retired")
	restarted.after(time.Minute, "overdue")
}

func TestAnOutdatedCountIsNotAdopted(t *testing.T) {
	outdated := map[record.Node]expiry.Silence{"h": {LastWrite: "0", For: math.MaxInt64}}
	n := newNode(t, outdated)
	n.Adopt(outdated)
	n.after(0, "counts")
	n.Reached("h")
	n.Adopt(map[record.Node]expiry.Silence{"h": {LastWrite: "1", For: time.Hour}})
	n.after(2*time.Minute, "expired")
}

func TestNodesDoNotDriveEachOthersCountsUp(t *testing.T) {
	a := newNode(t, nil)
	b := newNode(t, nil)
	for range 9 * 60 {
		a.pass(time.Second)
		b.Adopt(a.counts())
		b.pass(time.Second)
		a.Adopt(b.counts())
	}
	a.after(0, "expired")
}
