package watch

import (
	"hash/maphash"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// version is what a pacer needs to know about one state of a machine.
type version struct {
	sockets uint64 // hash of its addresses and services; zero if it gets no traffic
	route   uint64 // hash of those, and of its tags, weight and share
	size    int32  // bytes of its event on the wire
	rank    uint8  // endpoint.Rank, or one of the ranks below; higher is worse
}

// These ranks follow the worst endpoint.Rank.
const (
	rankNoTraffic = 16 + iota
	rankGone
)

// eventOverhead estimates the bytes of an event besides its machine: position, times and framing.
const eventOverhead = 128

// versionOf describes a machine, which is nil if it is gone.
func versionOf(m *regionv1.Machine) version {
	if m == nil {
		return version{size: eventOverhead, rank: rankGone}
	}
	v := version{size: int32(proto.Size(m)) + eventOverhead, rank: rankNoTraffic}
	if e, candidate := endpoint.Of(m); candidate {
		v.rank = uint8(endpoint.Rank(&e, ""))
		v.sockets, v.route = hashRoute(&e)
	}
	return v
}

func hashRoute(e *endpoint.Endpoint) (sockets, route uint64) {
	var h maphash.Hash
	h.SetSeed(knownSeed)
	for _, address := range e.Addresses {
		maphash.WriteComparable(&h, address)
	}
	for _, service := range e.Services {
		maphash.WriteComparable(&h, service)
	}
	sockets = h.Sum64()
	maphash.WriteComparable(&h, e.Weight)
	maphash.WriteComparable(&h, e.MaxShare)
	for _, tag := range e.Tags {
		maphash.WriteComparable(&h, tag)
	}
	return sockets, h.Sum64()
}
