package machineindex

import (
	"encoding/binary"
	"hash/maphash"
	"iter"
	"net/netip"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// maxSockets limits the sockets of one machine that the index compares.
const maxSockets = 64

// socket is the hash of an address, a port and a transport protocol.
type socket uint64

// Sockets is the set of a machine's sockets, in 8 bytes each. Equal sets are equal strings.
type Sockets string

var socketSeed = maphash.MakeSeed()

// SocketsOf returns the sockets of a machine. A loopback address belongs to its worker alone, unless
// the whole region runs on one host. A sleeping machine has none, as in evidence.SocketsOf.
func SocketsOf(m table.Machine, oneHost bool) Sockets {
	if machine.Sleeps(m) {
		return ""
	}
	type place struct {
		worker  string
		address netip.Addr
		port    uint32
		udp     bool
	}
	hashes := make([]uint64, 0, maxSockets)
	for _, text := range m.Addresses {
		address, err := netip.ParseAddr(text)
		p := place{address: address.Unmap()}
		if p.address.IsLoopback() && !oneHost {
			p.worker = string(m.Worker)
		}
		for _, s := range m.Services {
			if err == nil && len(hashes) < maxSockets {
				p.port, p.udp = s.Port, strings.EqualFold(s.Protocol, "udp")
				hashes = append(hashes, maphash.Comparable(socketSeed, p))
			}
		}
	}
	slices.Sort(hashes)
	packed := make([]byte, 0, 8*maxSockets)
	for _, hash := range slices.Compact(hashes) {
		packed = binary.LittleEndian.AppendUint64(packed, hash)
	}
	return Sockets(packed)
}

func (s Sockets) all() iter.Seq[socket] {
	return func(yield func(socket) bool) {
		for ; len(s) > 0; s = s[8:] {
			if !yield(socket(binary.LittleEndian.Uint64([]byte(s[:8])))) {
				return
			}
		}
	}
}
