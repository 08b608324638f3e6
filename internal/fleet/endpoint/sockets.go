package endpoint

import (
	"slices"

	"github.com/zeebo/xxh3"
)

// Sockets has the addresses and ports of an app's candidates, in four bytes each. Usually it proves that
// none repeats, so that Offered need not read them. Not safe for concurrent use.
type Sockets struct {
	hashes  []uint32 // sorted
	repeats int      // hashes that equal the one before

	machines    int
	withoutPort int // of them
}

// SocketsOf returns the sockets of a result of Arrange. Rearrange updates them.
func SocketsOf(candidates []Endpoint) *Sockets {
	s := &Sockets{hashes: make([]uint32, 0, len(candidates))}
	for i := range candidates {
		s.hashes = appendHashes(s.hashes, &candidates[i])
		s.count(&candidates[i], +1)
	}
	slices.Sort(s.hashes)
	for i := 1; i < len(s.hashes); i++ {
		if s.hashes[i] == s.hashes[i-1] {
			s.repeats++
		}
	}
	return s
}

// Offered is the function Offered for the candidates that have these sockets. s may be nil.
func (s *Sockets) Offered(candidates []Endpoint) (offered, unhealthy []Endpoint) {
	if s == nil || s.repeats > 0 || 0 < s.withoutPort && s.withoutPort < s.machines {
		return Offered(candidates)
	}
	return offeredOf(candidates, candidates)
}

func (s *Sockets) add(e *Endpoint) {
	s.count(e, +1)
	for _, hash := range appendHashes(nil, e) {
		at, found := slices.BinarySearch(s.hashes, hash)
		s.hashes = slices.Insert(s.hashes, at, hash)
		if found {
			s.repeats++
		}
	}
}

func (s *Sockets) remove(e *Endpoint) {
	s.count(e, -1)
	for _, hash := range appendHashes(nil, e) {
		at, _ := slices.BinarySearch(s.hashes, hash)
		s.hashes = slices.Delete(s.hashes, at, at+1)
		if at < len(s.hashes) && s.hashes[at] == hash {
			s.repeats--
		}
	}
}

func (s *Sockets) count(e *Endpoint, by int) {
	s.machines += by
	if len(e.Services) == 0 {
		s.withoutPort += by
	}
}

// maxSockets bounds what one machine adds to Sockets.
const maxSockets = 64

// appendHashes appends a hash for each address and distinct port of a machine. If those are too many, it
// appends a repeat instead.
func appendHashes(hashes []uint32, e *Endpoint) []uint32 {
	if len(e.Addresses)*max(1, len(e.Services)) > maxSockets {
		return append(hashes, 0, 0)
	}
	for _, address := range e.Addresses {
		if len(e.Services) == 0 {
			hashes = append(hashes, uint32(xxh3.HashString(address)))
		}
		for i, service := range e.Services {
			if !slices.ContainsFunc(e.Services[:i], func(s Service) bool { return s.Port == service.Port }) {
				hashes = append(hashes, uint32(xxh3.HashStringSeed(address, uint64(service.Port))))
			}
		}
	}
	return hashes
}
