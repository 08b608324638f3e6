//go:build integration

package incidents

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

var long = flag.Bool("long", false, "also wait for what takes a minute")

// For its first minute, the peers of a stopped node expect it back. It is an alarm all the time.
func TestNodeThatDoesNotStartAgainStaysAnAlarm(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "g1", "iad/w1", "iad/w2", "r1").start()
	node, stopped := f.get("iad/w2"), only("iad/w2", alarm.NodeStopped)
	misspell(node)
	f.await("it is stopped", f.router, stopped)
	if *long {
		f.awaitWith("its peer gives it up", []string{"--socket", f.get("iad/w1").path("socket")}, func(s status) error { return s.hasMember(node, "stopped") })
		f.restartRouter()
		f.await("it is still stopped", f.router, stopped)
	}
}

func TestNewGlobalNodeOffersToRemoveNoRegion(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "g1", "iad/w1", "ams/w1", "r1", "g2")
	g2 := f.get("g2")
	f.processes = slices.DeleteFunc(f.processes, func(p *process) bool { return p == g2 })
	each(f.processes, func(p *process) { p.config = f.configOf(p) }) // none of them lists g2
	f.start()
	g2.start()
	s := f.awaitWith("one line has the cause", []string{"--node", g2.grpc()}, func(s status) error {
		if len(s.Attention) != 1 || s.Attention[0].Kind != alarm.GlobalUnlisted {
			return fmt.Errorf("want only %s", alarm.GlobalUnlisted)
		}
		return nil
	})
	for _, one := range s.all() {
		if strings.Contains(one.What, "leave region/") {
			t.Errorf("it offers to remove a region: %s", one.What)
		}
	}
}

// Nobody can ask that router, so the command has to find the cause itself. It knows only the address.
func TestExpiredCertificateOfTheOnlyRouterIsOneLine(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "g1", "iad/w1", "r1").start()
	renew := expire(f.router)
	f.await("one line has the cause", f.router, only(f.router.grpc(), alarm.CertificateExpired))
	renew()
	f.awaitAllWell()
}

func TestRegionThatTheRouterCannotReachIsSaidToRun(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "g1", "iad/w1", "r1").start()
	node := f.get("iad/w1")
	slowFsync(node)
	f.await("its disk is slow", f.router, only("iad/w1", alarm.DiskSlow))
	cutFromRouter(node)
	f.await("it runs, and its disk stays slow", f.router, func(s status) error {
		return errors.Join(only("region iad", alarm.RegionCutOff)(s), has("iad/w1", alarm.DiskSlow)(s))
	})
}
