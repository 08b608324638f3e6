// Package content tells the content of a machine's row from its state. The content is what a proxy loads:
// addresses, ports and metadata. It may hurt a proxy, so it needs a trial. The state says whether the
// machine should get traffic now, and is never held back.
//
// This package is not a supported API: any release may change it.
package content

import (
	"encoding/binary"
	"slices"

	"github.com/zeebo/xxh3"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/varint"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Digest identifies the content of one machine's row. Routers and proxies compare digests, so every
// release must compute the same ones. Zero means unknown.
//
// It also says whether the row is routable. A proxy puts only such a row into a pool, so the trial of a
// machine that is still starting proves too little.
type Digest uint32

const routable Digest = 1

// DigestOf returns the digest of a machine.
func DigestOf(m *regionv1.Machine) Digest {
	b := make([]byte, 0, 512) // on the stack
	b = binary.AppendUvarint(b, uint64(len(m.GetAddresses())))
	for _, address := range m.GetAddresses() {
		b = varint.AppendString(b, address)
	}
	for _, s := range m.GetServices() {
		b = varint.AppendString(b, s.GetName())
		b = varint.AppendString(b, s.GetProtocol())
		b = binary.AppendUvarint(b, uint64(s.GetPort()))
	}
	b = varint.AppendString(b, m.GetImage())
	b = varint.AppendString(b, m.GetResources())
	b = append(b, trait.WithStateOf(m.GetMetadata(), "")...)
	d := max(Digest(xxh3.Hash(b))&^routable, routable+1)
	if m.GetRoutable() {
		d |= routable
	}
	return d
}

// Same reports whether two digests are of the same content.
func (d Digest) Same(other Digest) bool { return d|routable == other|routable }

// Covers reports whether a proxy that has survived a row with digest d needs no trial of one with other.
func (d Digest) Covers(other Digest) bool { return d == other || d == other|routable }

// StandIn returns what a proxy may use while a row's newest content is on trial: the content that has passed,
// with the newest state. It has only the addresses and ports that the machine still has, because another
// app may get the others. The result is nil if no such version can take the row's place.
func StandIn(passed *regionv1.Machine, proven Digest, newest *regionv1.Machine) *regionv1.Machine {
	if passed == nil || newest.GetRoutable() && proven&routable == 0 {
		return nil
	}
	m := proto.CloneOf(newest)
	m.Addresses = slices.DeleteFunc(m.Addresses, func(address string) bool { return !slices.Contains(passed.GetAddresses(), address) })
	m.Services = slices.DeleteFunc(m.Services, func(s *regionv1.Service) bool {
		return !slices.ContainsFunc(passed.GetServices(), func(had *regionv1.Service) bool { return proto.Equal(s, had) })
	})
	lostAddresses := len(m.Addresses) == 0 && len(newest.GetAddresses()) > 0
	lostServices := len(m.Services) == 0 && len(newest.GetServices()) > 0
	if lostAddresses || lostServices {
		return nil
	}
	m.Image = passed.GetImage()
	m.Resources = passed.GetResources()
	m.Metadata = trait.WithStateOf(passed.GetMetadata(), newest.GetMetadata())
	return m
}

// RemoveAllButState leaves only a machine's state, addresses and ports.
func RemoveAllButState(m *regionv1.Machine) {
	m.Image = ""
	m.Resources = ""
	m.Metadata = trait.WithStateOf("", m.GetMetadata())
}
