//go:build integration

package process

import (
	"fmt"
	"strings"
	"testing"
)

// TestFleetOfProcesses takes one fleet through the deaths of its
// parts, each in turn; a failure names the step.
func TestFleetOfProcesses(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	f.startGlobals(3)
	f.startRegion("iad", 3)
	f.startRegion("ams", 3)
	f.startRouters(2)
	f.publish("iad/w1", "web", "m1")
	f.publish("iad/w2", "web", "m2")
	f.publish("iad/w3", "web", "m3")
	f.publish("ams/w1", "web", "m4")
	f.publish("ams/w2", "far", "m5")
	f.startCatalog("web", "far")
	f.step("all is found, from everywhere", f.complete)
	f.step("an unknown app is not found", f.unknown)

	f.each("iad-w3", (*process).KillAll)
	f.step("a dead node is seen", func() error { return f.member("iad/w1", "w3", "dead") })
	f.step("a dead node takes no machine away", f.complete)
	f.each("iad-w3", (*process).start)
	f.step("complete after a region node's restart", f.complete)

	f.each("g1", (*process).KillAll)
	f.step("routers leave a dead global node", func() error { return f.notFollowed("g1") })
	f.step("a dead global node is not missed", f.complete)
	f.each("g1", (*process).start)
	f.step("complete after a global node's restart", f.complete)

	f.each("ams-", (*process).KillAll)
	f.step("a dead region is partial and never empty", func() error { return f.without("ams") })
	f.each("ams-", (*process).start)
	f.step("complete after a region's restart", f.complete)

	f.each("g", (*process).KillAll)
	f.step("without global all is found", f.found)
	f.publish("iad/w1", "web", "m6")
	f.step("without global a new machine is found", f.found)
	f.each("r", (*process).KillAll)
	f.step("without routers the catalog serves", f.edgeServes)
	f.each("r", (*process).start)
	f.step("routers start cold from the last good map", f.cold)
	f.each("g", (*process).start)
	f.step("complete after global's restart", f.complete)

	f.each("r", func(p *process) { p.stop(); p.start() })
	f.step("complete after every router's clean restart", f.complete)
	f.step("all nodes are equal", f.equal)
	f.each("", (*process).stop)
}

// each does something to the processes whose names begin with prefix.
func (f *fleet) each(prefix string, do func(*process)) {
	f.t.Helper()
	n := 0
	for _, p := range f.processes {
		if strings.HasPrefix(p.Name, prefix) {
			do(p)
			n++
		}
	}
	if n == 0 {
		f.t.Fatalf("no process is named %s", prefix)
	}
}

// unknown asks for an app that nobody runs: that is "not found" only if every
// region is covered.
func (f *fleet) unknown() error {
	for _, r := range f.routers {
		if got := f.ask(r, "where", "nobody"); got.Code != 3 {
			return fmt.Errorf("router %s: %v", r, got)
		}
	}
	return nil
}
