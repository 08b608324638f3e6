package fleetstatus

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// FindProcess returns the address of the process that a host:port means, or "". People often type a DNS
// name where the roster has an IP address.
func (m *Monitor) FindProcess(ctx context.Context, address string) string {
	meant := []string{address}
	if found := m.firstKnown(meant); found != "" {
		return found
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return ""
	}
	ips, _ := net.DefaultResolver.LookupHost(ctx, host) // an unknown name means no process
	for _, ip := range ips {
		meant = append(meant, net.JoinHostPort(ip, port))
	}
	if m.firstKnown(meant) == "" {
		_, _ = m.snapshotSince(ctx, time.Now()) // the process may have joined after the last round
	}
	return m.firstKnown(meant)
}

// firstKnown returns the first of the addresses that belongs to a process of the fleet, or "".
func (m *Monitor) firstKnown(addresses []string) string {
	var nodes []overview.Node
	if last := m.Last(); last != nil {
		nodes = last.Fleet.Nodes
	}
	for _, address := range addresses {
		isThere := func(n overview.Node) bool { return n.GRPC == address }
		if slices.ContainsFunc(nodes, isThere) || slices.Contains(m.cfg.Globals(), address) {
			return address
		}
	}
	return ""
}
