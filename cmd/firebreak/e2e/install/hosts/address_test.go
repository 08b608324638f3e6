//go:build idle

package hosts

import (
	"fmt"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

// rebootWithNewIP reboots a host in order, and gives it another address meanwhile.
func rebootWithNewIP(h *hosttest.Host) event {
	return event{"reboot " + h.Name + " with a new IP", func(w *world) {
		must(w.t, h.Shutdown(w.t.Context()))
		h.IP = hosttest.NewIP()
		powerOn(h).play(w)
	}}
}

// newLease gives a running worker another address, as DHCP may.
func newLease(h worker) event {
	return event{"a new lease for " + h.Name, func(w *world) {
		old := h.IP
		h.IP = hosttest.NewIP()
		run(w.t, h.Host, fmt.Sprintf("sed -i 's|=%s/|=%s/|' /etc/systemd/network/eth0.network; networkctl reload; networkctl reconfigure eth0", old, h.IP))
		w.await(h.Host, "journalctl --boot --unit firebreak-region", "address="+h.IP)
		w.awaitContainers(h)
	}}
}

func TestAWorkerWithANewIPNeedsNoCommand(t *testing.T) {
	w, iad := newPairs(t)
	must(t, w.judge(pair, rebootWithNewIP(iad.workers[0].Host)).Check())
	w.awaitHealthy()

	h := iad.workers[1]
	const pid = "systemctl show --property MainPID firebreak-region"
	before := run(t, h.Host, pid)
	checkApps(t, w.judge(pair, newLease(h), longOutage))
	w.awaitHealthy()
	if after := run(t, h.Host, pid); after != before {
		t.Errorf("systemd has restarted the node: %s, then %s", before, after)
	}
}

func TestTheFirstHostWithANewIPFailsNoRequestAndNeedsOneCommand(t *testing.T) {
	w, iad := newPairs(t)
	newApp := event{"a new app", func(w *world) { w.dockerRun(iad.workers[0], "blog") }}
	found := event{"the other hosts find the first", func(w *world) {
		for _, h := range append(iad.workerHosts(), iad.edge) {
			w.await(h, "cat /etc/firebreak/tls/*/*.learned.json", w.first.IP+":7501", w.first.IP+":7601")
		}
	}}
	must(t, w.judge(pair, rebootWithNewIP(w.first), newApp, found, command(w.first, "firebreak join")).Check())
	w.await(w.first, "firebreak where blog", "iad", "live")
	w.awaitHealthy()
}
