//go:build !linux

package catalog

import (
	"net"
	"time"
)

// setUserTimeout does nothing: here only the keep-alive probes find a dead host.
func setUserTimeout(*net.TCPConn, time.Duration) {}
