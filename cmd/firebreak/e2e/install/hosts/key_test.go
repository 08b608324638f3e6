//go:build idle

package hosts

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

func TestSystemdHidesEachRolesKeysAndChecksGetNoCapability(t *testing.T) {
	w := &world{t: t, manual: readManual(t), first: hosttest.New(t, "global-1")}
	h := w.first
	w.boot(h)
	w.install(h)
	w.upload(h, "../guide/testdata/role-units", "role-units")
	run(t, h, "bash -x role-units || { journalctl -n 60 -u 'firebreak-*'; false; }")
	w.checksGetNoCapability(h)
}

// checksGetNoCapability gives Docker's socket to root alone, like Podman's, so that the daemon gets a capability.
func (w *world) checksGetNoCapability(h *hosttest.Host) {
	run(w.t, h, `chgrp root /run/docker.sock
		firebreak join --docker --files
		grep 'CapAmb:.0*2$' /proc/$(systemctl show --value -p MainPID firebreak-worker)/status
		printf 'port = 1\n[check]\ncommand = "cat /etc/shadow"\n' > /etc/firebreak/services/shadow.toml`)
	w.await(h, "firebreak explain shadow || true", "exit status 1: permission denied", "journalctl -u firebreak-worker")
	w.await(h, "journalctl -u firebreak-worker", "/etc/shadow: Permission denied")
}
