package proxywiring

import (
	"strings"
	"testing"
)

var (
	migrateSwitch = kernelSwitches["caddy"].path()
	migrateFile   = sysctlFile("caddy")
)

func TestTraefikMayReuseWaitingPorts(t *testing.T) {
	const kernel = "/proc/sys/net/ipv4/tcp_tw_reuse"
	h := newHost(t, "traefik")
	h.write(kernel, "2\n")
	h.wire(Options{Kind: "traefik"})
	if h.read(kernel) != "1\n" || !strings.Contains(h.read(sysctlFile("traefik")), "\nnet.ipv4.tcp_tw_reuse = 1\n") {
		t.Error("want the setting now and at each boot")
	}
	h.unwire()
	if h.read(sysctlFile("traefik")) != "" {
		t.Error("leave has left the file")
	}
}

func TestTheKernelKeepsCaddysWaitingConnectionsUnlessTheUserObjects(t *testing.T) {
	h := newHost(t, "caddy")
	h.wire(Options{Kind: "caddy"})
	if h.read(migrateFile) != "" {
		t.Error("a kernel without the setting has got the file")
	}

	h.write(migrateSwitch, "0\n")
	h.wire(Options{Kind: "caddy"})
	if h.read(migrateSwitch) != "1\n" || !strings.Contains(h.read(migrateFile), "net.ipv4.tcp_migrate_req = 1") || h.called("restart") {
		t.Errorf("want the setting now and at each boot, without a restart; the calls were:\n%s", h.read("/bin/calls"))
	}
	h.unwire()
	if h.read(migrateFile) != "" {
		t.Error("leave has left the file")
	}

	h.write(migrateSwitch, "0\n")
	h.write(migrateFile, "# mine\n")
	h.wire(Options{Kind: "caddy"})
	if h.read(migrateSwitch) != "0\n" || h.read(migrateFile) != "# mine\n" {
		t.Error("join has overruled the user's file")
	}
}

func TestASettingThatTheKernelRefusesIsAWarning(t *testing.T) {
	h := newHost(t, "caddy")
	h.write(migrateSwitch+"/not-writable", "")
	if got := strings.Join(h.wire(Options{Kind: "caddy"}).Warnings, "\n"); !strings.Contains(got, "tcp_migrate_req") {
		t.Errorf("the warnings are %q", got)
	}
}
