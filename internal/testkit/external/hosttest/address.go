package hosttest

import (
	"fmt"
)

// NewIP returns an address that no host has had. Set it as [Host.IP] while the host is off.
func NewIP() string { return fmt.Sprint(subnet, 2+created.Add(1)%250) }
