//go:build idle

package hosts

import (
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

// newLoneHost returns a host that is a whole fleet, and runs one container.
func newLoneHost(t *testing.T) (*world, *hosttest.Host) {
	w := &world{t: t, manual: readManual(t), first: hosttest.New(t, "one")}
	w.boot(w.first)
	w.install(w.first)
	run(t, w.first, "firebreak init --fleet acme --region iad --docker")
	image := w.image(worker{w.first, &region{name: "iad"}}, "web", v1)
	w.paste(w.first, w.manual.dockerRun, "IMAGE", "--restart unless-stopped "+image)
	w.awaitStarted()
	return w, w.first
}

func (w *world) awaitStarted() { w.await(w.first, "firebreak machine list", "started", "passing") }

// A range that is too small to divide leaves Docker without fresh ports.
func TestTheBootHookDelaysADockerWithoutFreshPortsByFiveSecondsAtMost(t *testing.T) {
	w, h := newLoneHost(t)
	run(t, h, "echo net.ipv4.ip_local_port_range=40000 45000 >/etc/sysctl.d/90-small.conf")
	rebootAfter := func(script, wantLog, wantState string) {
		t.Helper()
		run(t, h, script)
		must(t, h.Reboot(t.Context()))
		w.logHooks(h)
		took := since(t, h, "firebreak-boot", "StateChange")
		if docker := since(t, h, "docker", "ExecMainStart"); docker < took || took > 5*time.Second {
			t.Errorf("after %s: the hook took %v, and Docker started after %v", script, took, docker)
		}
		if got := hookLog(t, h, "boot", 0); !strings.Contains(got, wantLog) {
			t.Errorf("after %s: the hook logs %q, want %q", script, got, wantLog)
		}
		if got := run(t, h, "echo $(systemctl is-active firebreak-boot docker)"); got != wantState+" active" {
			t.Errorf("after %s: the hook and Docker are: %s", script, got)
		}
	}
	rebootAfter("true", "no machine of an earlier boot gets traffic", "active")
	rebootAfter("systemctl mask firebreak-region", "for the node", "active")

	const started = "systemctl show -p InactiveExitTimestampMonotonic firebreak-boot"
	before := run(t, h, started)
	if run(t, h, "systemctl restart firebreak-worker docker; "+started) != before {
		t.Error("a restart of the worker daemon or of Docker has run the hook again")
	}

	const hang = "[Service]\nExecStart=\nExecStart=sh -c 'trap \"\" TERM; sleep infinity'\n"
	must(t, h.Write(t.Context(), "/etc/systemd/system/firebreak-boot.service.d/hang.conf", []byte(hang)))
	rebootAfter("true", "", "failed")
}

func TestDockerWithFreshPortsDoesNotWaitForTheBootHook(t *testing.T) {
	w, h := newLoneHost(t)
	const hang = "[Service]\nExecStart=\nExecStart=sh -c 'until systemctl is-active docker; do sleep 0.2; done'\nTimeoutStartSec=60\n"
	must(t, h.Write(t.Context(), "/etc/systemd/system/firebreak-boot.service.d/hang.conf", []byte(hang)))
	must(t, h.Reboot(t.Context()))
	if got := run(t, h, "echo $(systemctl is-active firebreak-boot docker)"); got != "active active" {
		t.Errorf("a hook that waits for Docker, and Docker, are: %s", got)
	}
	w.awaitStarted()
}

// ordinary is a unit that records whether the shutdown hook had ended when the unit was stopped. It
// restarts the worker daemon during the boot, as firebreak join does when cloud-init runs it.
const ordinary = `[Service]
Type=oneshot
RemainAfterExit=yes
TimeoutStartSec=60
ExecStart=systemctl restart firebreak-worker
ExecStop=sh -c 'systemctl is-active firebreak-shutdown >/root/unit'
[Install]
WantedBy=multi-user.target
`

// podmanScope records the same from a scope such as Podman creates for a container. The recorder ignores
// SIGTERM, because systemd also sends that to processes that have just started.
const podmanScope = `systemd-run --scope --slice machine --unit libpod-0123abcd --property DefaultDependencies=no \
  sh -c 'record() { trap "" TERM; systemctl is-active firebreak-shutdown >/root/scope; exit; }
    trap record TERM; touch /root/scope; sleep infinity & wait' &>/dev/null &`

func TestTheShutdownHookEndsBeforeOtherUnitsStop(t *testing.T) {
	w, h := newLoneHost(t)
	must(t, h.Write(t.Context(), "/etc/systemd/system/ordinary.service", []byte(ordinary)))
	run(t, h, "systemctl enable ordinary")
	must(t, h.Reboot(t.Context()))
	if got := run(t, h, "echo $(systemctl is-active ordinary firebreak-shutdown)"); got != "active active" {
		t.Fatalf("a unit that starts the worker daemon during the boot, and the hook, are: %s", got)
	}
	w.awaitStarted()
	run(t, h, podmanScope)
	w.await(h, "ls scope")

	must(t, h.Reboot(t.Context()))
	if got := hookLog(t, h, "shutdown", -1); got != "stopped the traffic to 1 machine for the shutdown" {
		t.Errorf("the hook logs %q", got)
	}
	if got := run(t, h, "echo $(cat unit scope)"); got != "inactive inactive" {
		t.Errorf("when a service and a Podman container were stopped, the hook was: %s", got)
	}
	if cycles := run(t, h, "journalctl --quiet | grep -i 'ordering cycle' || true"); cycles != "" {
		t.Error(cycles)
	}

	run(t, h, "firebreak leave --force --allow-shrink")
	if left := run(t, h, "systemctl list-units --plain --no-legend 'firebreak-*'"); left != "" {
		t.Errorf("leave has left:\n%s", left)
	}
}
