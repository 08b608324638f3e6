// Package loopback gives tests addresses of this host that nobody else uses. A port
// there stays free while its server is down; on 127.0.0.1 another process may take it.
package loopback

import (
	"fmt"
	"net"
	"os"
	"sync/atomic"
)

var hosts atomic.Int32

// Host returns another IP address of loopback each time, up to 250, and others than
// another process gets.
func Host() string {
	pid := os.Getpid()
	return fmt.Sprintf("127.%d.%d.%d", 64+pid>>8&63, pid&255, 1+hosts.Add(1)%250)
}

// Free returns a host and port on which nobody listens, and nobody will but for the
// caller.
func Free() (string, error) {
	lis, err := net.Listen("tcp", net.JoinHostPort(Host(), "0"))
	if err != nil {
		return "", fmt.Errorf("find a free port: %w", err)
	}
	return lis.Addr().String(), lis.Close()
}
