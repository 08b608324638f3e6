//go:build alone

package router_test

import (
	"fmt"
	"slices"
	"testing"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// A proxy takes a change from its node if the router stalls for a second, so this test needs a quiet machine.
func TestARowThatHangsProxiesCostsTwoOverRestarts(t *testing.T) {
	playDeadlocks(t,
		deadlockCase{"held", atOnce, restartDuringHold},
		deadlockCase{"denied", atRequest, restartAfterDenial})
}

func restartDuringHold(_ *testing.T, f *deadlockFleet) {
	two := f.hangTwo()
	f.stopRouter()
	f.startRouter()
	f.awaitHold()
	f.outlastTimeouts()
	f.wantHung("after the router's restart", two)

	for _, keepsDisk := range []bool{true, false} {
		i := slices.IndexFunc(f.proxies, func(p *buggyProxy) bool { return p.home == badRegion && !slices.Contains(two, p.name) })
		f.restartProxy(i, keepsDisk)
		f.passOtherApp()
		f.wantHung("after the restart of a healthy proxy", two)
	}
}

func restartAfterDenial(t *testing.T, f *deadlockFleet) {
	two := f.hangTwo()
	deny := &routerv1.DenyHoldRequest{Region: badRegion, Worker: f.hold().GetWorker(), Machine: badMachine}
	if _, err := f.operator.DenyHold(t.Context(), deny); err != nil {
		t.Fatal(err)
	}
	f.stopRouter()
	f.startRouter()
	f.await("the router lists the denial", func() bool { return f.hold().GetDenied() })
	f.wantHung("after the router's restart", two)

	for i, p := range f.proxies {
		if slices.Contains(two, p.name) {
			f.restartProxy(i, true)
		}
	}
	f.publish(badApp, "good")
	f.awaitEverywhere(badApp, "good")
	f.outlastTimeouts()
	f.wantHung("after the restart of the hung proxies", nil)
}

// hangTwo publishes the bad row, and returns the two proxies that it costs.
func (f *deadlockFleet) hangTwo() []string {
	f.t.Helper()
	f.publish(badApp, badMachine)
	f.await("the router holds the bad row after two tries", func() bool { return len(f.hold().GetProxies()) >= 2 })
	two := slices.Sorted(slices.Values(f.hold().GetProxies()))
	if len(two) != 2 {
		f.t.Fatalf("the router has tried %q, want two proxies", two)
	}
	f.passOtherApp()
	f.wantHung("during the hold", two)
	return two
}

// restartProxy replaces f.proxies[i] by a proxy of the same name.
func (f *deadlockFleet) restartProxy(i int, keepsDisk bool) {
	old := f.proxies[i]
	old.stop()
	dir := old.dir
	if !keepsDisk {
		dir = f.t.TempDir()
	}
	f.proxies[i] = f.startProxy(old.name, old.home, dir)
}

// passOtherApp shows that another app of badRegion still reaches every proxy that works. That takes over a
// second, after which a proxy without a verdict would have taken the bad row from its node.
func (f *deadlockFleet) passOtherApp() {
	f.t.Helper()
	id := fmt.Sprintf("other-%d", len(f.machines))
	f.publish("other", id)
	f.await("the working proxies have machine "+id, func() bool {
		hung := f.hung()
		return !slices.ContainsFunc(f.proxies, func(p *buggyProxy) bool { return !slices.Contains(hung, p.name) && !p.has("other", id) })
	})
}

func (f *deadlockFleet) wantHung(when string, want []string) {
	f.t.Helper()
	if got := f.hung(); !slices.Equal(got, want) {
		f.t.Fatalf("%s, %q hang, want %q; the router says: %v", when, got, want, f.listCanaries())
	}
}
