package wan

import (
	"math/rand/v2"
	"net"
	"slices"
	"time"
)

// maxQueue is how long a packet may wait for a full uplink. Later ones are dropped.
const maxQueue = 250 * time.Millisecond

// Fault describes a bad uplink. The zero value is a good one.
type Fault struct {
	Loss          float64 // share of the packets that are dropped in each direction, 0..1
	BitsPerSecond int64   // limits what the site sends; zero means no limit
	MaxPacket     int     // larger packets are dropped without an error; zero means no limit
	Unreachable   []*Host // hosts at other sites; all packets to and from them are dropped
}

// Impair replaces the fault of the site's uplink.
func (s *Site) Impair(f Fault) { s.fault.Store(&f) }

// Sent returns how many bytes have left the site.
func (s *Site) Sent() int64 { return s.sent.Load() }

// Dropped returns how many packets the site's faults have dropped.
func (s *Site) Dropped() int64 { return s.dropped.Load() }

// drops decides whether the site loses a packet to or from a remote address.
func (s *Site) drops(remote net.IP, size int) bool {
	if s.cut.Load() {
		return true
	}
	f := s.fault.Load()
	isRemote := func(h *Host) bool { return h.IP == remote.String() }
	isTooLarge := f.MaxPacket > 0 && size > f.MaxPacket
	if isTooLarge || rand.Float64() < f.Loss || slices.ContainsFunc(f.Unreachable, isRemote) {
		s.dropped.Add(1)
		return true
	}
	return false
}

// send returns when a packet has left the site, or false if the uplink's queue is full.
func (s *Site) send(size int, now time.Time) (time.Time, bool) {
	rate := s.fault.Load().BitsPerSecond
	if rate == 0 || s.idleAt.Before(now) {
		s.idleAt = now
	}
	if s.idleAt.Sub(now) > maxQueue {
		s.dropped.Add(1)
		return time.Time{}, false
	}
	if rate > 0 {
		s.idleAt = s.idleAt.Add(time.Duration(8*size) * time.Second / time.Duration(rate))
	}
	s.sent.Add(int64(size))
	return s.idleAt, true
}
