package proxywiring

import (
	"fmt"
	"os"
)

const (
	migrateSwitch = "/proc/sys/net/ipv4/tcp_migrate_req"    // since Linux 5.14
	migrateFile   = "/etc/sysctl.d/10-firebreak-caddy.conf" // its number is low, so that the user's files win
)

// migrateConnections saves the connections that Caddy has not accepted yet when it reloads. Caddy opens a
// new listener and closes the old one. Without this setting, the kernel resets the old one's queue.
func (p *Plan) migrateConnections() error {
	kernel := p.layout.SystemPath(migrateSwitch)
	file := p.layout.SystemPath(migrateFile)
	if p.Edge.Proxy.Kind != "caddy" || !exists(kernel) || exists(file) {
		return nil
	}
	if err := os.WriteFile(kernel, []byte("1\n"), 0o644); err != nil { // a container may forbid it
		p.Warnings = append(p.Warnings, fmt.Sprintf("a reload of Caddy may reset new connections, unless net.ipv4.tcp_migrate_req is 1: %v", err))
		return nil
	}
	return writeOurs(file, "# Keeps the connections that wait for Caddy when it reloads.\nnet.ipv4.tcp_migrate_req = 1\n")
}
