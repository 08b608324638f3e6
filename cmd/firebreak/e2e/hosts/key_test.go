//go:build idle

package hosts

import (
	"os/exec"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/lab/hosttest"
)

func TestSystemdHidesEachRolesKeysAndChecksGetNoCapability(t *testing.T) {
	w := &world{t: t, manual: readManual(t), first: hosttest.New(t, "global-1")}
	h := w.first
	w.boot(h)
	w.install(h)
	w.upload(h, repository+".tools/previous/firebreak", "previous")
	w.upload(h, "../guide/testdata/role-units", "role-units")
	run(t, h, "chmod 755 previous; PREVIOUS=previous bash -x role-units || { journalctl -n 60 -u 'firebreak-*'; false; }")
	w.checksGetNoCapability(h)
	w.rollBackAndUpgrade(h)
}

// rollBackAndUpgrade runs all roles with the program and the units of release 0.4, which had one group.
func (w *world) rollBackAndUpgrade(h *hosttest.Host) {
	for _, role := range []string{"global", "router", "region", "edge"} {
		unit := "firebreak-" + role + ".service"
		text, err := exec.CommandContext(w.t.Context(), "git", "show", "2f5ad7b2:deploy/systemd/"+unit).Output()
		must(w.t, err)
		must(w.t, h.Write(w.t.Context(), "old/"+unit, text))
	}
	for _, change := range []string{
		"sed -i /^home/d /etc/firebreak/edge.toml; install previous /usr/bin/firebreak; cp old/* /usr/lib/systemd/system",
		"dpkg -i dist/*.deb",
	} {
		run(w.t, h, change+"; systemctl daemon-reload; systemctl restart firebreak-{global,router,region,edge}")
		w.await(h, "firebreak where web", "live")
	}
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
