package proxywiring

import (
	"fmt"
	"os"
)

// kernelSwitch is a sysctl in net.ipv4 that a proxy needs to be 1.
type kernelSwitch struct{ name, harm string }

var kernelSwitches = map[string]kernelSwitch{
	// Caddy opens a new listener and closes the old one, whose queue the kernel would reset. Since Linux 5.14.
	"caddy": {"tcp_migrate_req", "a reload of Caddy may reset new connections"},
	// Traefik cannot ask a machine to close first, so each request would hold a port for a minute.
	"traefik": {"tcp_tw_reuse", "Traefik runs out of ports at about 470 requests a second to one machine"},
}

func (s kernelSwitch) path() string { return "/proc/sys/net/ipv4/" + s.name }

// sysctlFile has a low number, so that the user's files win.
func sysctlFile(proxy string) string { return "/etc/sysctl.d/10-firebreak-" + proxy + ".conf" }

// setKernelSwitch turns on the proxy's switch, now and at each boot.
func (p *Plan) setKernelSwitch() error {
	s, needed := kernelSwitches[p.Edge.Proxy.Kind]
	kernel := p.layout.SystemPath(s.path())
	file := p.layout.SystemPath(sysctlFile(p.Edge.Proxy.Kind))
	if !needed || !exists(kernel) || exists(file) {
		return nil
	}
	if err := os.WriteFile(kernel, []byte("1\n"), 0o644); err != nil { // a container may forbid it
		p.Warnings = append(p.Warnings, fmt.Sprintf("%s, unless net.ipv4.%s is 1: %v", s.harm, s.name, err))
		return nil
	}
	return writeOurs(file, fmt.Sprintf("# Without this, %s.\nnet.ipv4.%s = 1\n", s.harm, s.name))
}
