// Package own tells whether a machine runs on this host, judging by its addresses. A source uses
// it to set worker.Machine.Fixed.
package own

import (
	"net/netip"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/host/network"
)

// Host is this host's addresses. The zero value is ready. It reads the network interfaces once,
// when it first needs them, so use a new Host for each list. It is not safe for concurrent use.
type Host struct {
	read      bool
	addresses []netip.Addr
}

// Runs reports whether a machine with these addresses is on this host. That is so if it has no
// address, a loopback address, or an address of one of the host's interfaces.
func (h *Host) Runs(addresses []string) bool {
	return len(addresses) == 0 || slices.ContainsFunc(addresses, h.has)
}

func (h *Host) has(text string) bool {
	address, err := netip.ParseAddr(text)
	if err != nil {
		return false
	}
	address = address.Unmap().WithZone("")
	if address.IsLoopback() {
		return true
	}
	if !h.read {
		h.addresses = network.OwnIPs()
		h.read = true
	}
	return slices.Contains(h.addresses, address)
}
