//go:build idle

package hosts

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

// clones turns a host off, and returns two copies of it: one with a new machine id, and one with the same.
func (w *world) clones(h *hosttest.Host) (fresh, twin *hosttest.Host) {
	must(w.t, h.Shutdown(w.t.Context()))
	fresh = h.Clone(w.t, h.Name+"-fresh")
	must(w.t, fresh.ResetMachineID(w.t.Context()))
	return fresh, h.Clone(w.t, h.Name+"-twin")
}

// stopsForGood waits until systemd has given a unit up without a restart, and the journal has both
// remedies as errors.
func (w *world) stopsForGood(h *hosttest.Host, unit, reason string) {
	w.t.Helper()
	w.await(h, "systemctl show -p ActiveState,ExecMainStatus,NRestarts "+unit, "ActiveState=failed", "ExecMainStatus=78", "NRestarts=0")
	w.await(h, "journalctl --boot --priority err --identifier firebreak", reason, "firebreak join TOKEN", "firebreak join --moved")
}

func TestAClonedWorkerTakesNeitherTheNameNorTheMachines(t *testing.T) {
	w := newWorld(t, "iad")
	iad := w.regions[0]
	deploy(iad, v1).play(w)
	original := iad.workers[2]
	fresh, twin := w.clones(original.Host)
	powerOn(original.Host).play(w)
	results := w.judge(shopApps,
		event{"boot the clones", func(w *world) {
			w.boot(fresh, twin)
			w.stopsForGood(fresh, "firebreak-region", "the machine id has changed")
			w.stopsForGood(fresh, "firebreak-worker", "the machine id has changed")
			w.stopsForGood(twin, "firebreak-region", "the original runs at "+original.IP)
		}},
		command(fresh, "TAG=v1 docker compose down"),
		command(twin, "TAG=v1 docker compose down"),
		reboot(original.Host),
		command(twin, "firebreak leave"),
		event{"a clone joins", func(w *world) {
			w.paste(fresh, w.manual.join, "fb1_…", find(t, w.paste(w.first, w.manual.token), `(fb1_\S+)`))
			w.composeUp(worker{fresh, iad}, v1)
			w.awaitContainers(original)
		}},
	)
	must(t, results.Check())
	w.awaitHealthy()
}

func TestAClonedRouterStopsAndAMovedOneNeedsOneCommand(t *testing.T) {
	w := &world{t: t, manual: readManual(t), first: hosttest.New(t, "global-1")}
	original := hosttest.New(t, "router-2")
	w.boot(w.first, original)
	w.install(w.first, original)
	run(t, w.first, "firebreak init --fleet acme --region iad")
	w.await(w.first, "! runuser -u nobody firebreak status 2>&1", "use sudo")
	run(t, original, run(t, w.first, "firebreak token create --role router"))
	fresh, twin := w.clones(original)

	w.boot(fresh, twin)
	w.stopsForGood(fresh, "firebreak-router", "the machine id has changed")
	w.boot(original)
	w.stopsForGood(twin, "firebreak-router", "the original runs at "+original.IP)
	w.awaitHealthy()

	// Without its record, only the fleet can notice the copy.
	run(t, twin, "rm /etc/firebreak/tls/router/router.machine.json; systemctl start firebreak-router")
	w.await(w.first, "! firebreak status 2>&1", "firebreak leave --copy-of router-2", original.IP, twin.IP)
	run(t, twin, "firebreak leave --copy-of router-2")
	run(t, twin, run(t, w.first, "firebreak token create --role router"))
	w.awaitHealthy()

	must(t, original.Cut())
	run(t, fresh, "firebreak join --moved")
	w.awaitHealthy()
}
