//go:build integration

package router_test

import (
	"testing"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func TestARowThatHangsProxiesStaysInItsRegion(t *testing.T) {
	if testing.Short() {
		t.Skip("runs six fleets for 20 s")
	}
	t.Parallel()
	playDeadlocks(t,
		deadlockCase{"after the check", afterCheck, publishBadRow},
		deadlockCase{"at the first request", atRequest, publishBadRow},
		deadlockCase{"while the router is down", atOnce, publishWithoutRouter})
}

func publishBadRow(t *testing.T, f *deadlockFleet) {
	f.publish(badApp, badMachine)
	staysAtHome(t, f)
}

func publishWithoutRouter(t *testing.T, f *deadlockFleet) {
	f.stopRouter()
	f.publish(badApp, badMachine)
	f.await("the whole home hangs", func() bool { return len(f.hung()) == proxiesOfRegion })
	f.startRouter()
	staysAtHome(t, f)
}

// staysAtHome checks that the hold of the bad row keeps it from foreign proxies, and that nothing else does.
func staysAtHome(t *testing.T, f *deadlockFleet) {
	f.awaitHold()
	f.outlastTimeouts()
	t.Logf("these proxies hang: %q", f.hung())
	release := &routerv1.ReleaseHoldRequest{Region: badRegion, Worker: f.hold().GetWorker(), Machine: badMachine}
	if _, err := f.operator.ReleaseHold(t.Context(), release); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the released row hangs all proxies", func() bool { return len(f.hung()) == len(f.proxies) })
}
