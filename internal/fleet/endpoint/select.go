package endpoint

import (
	"iter"
	"net/netip"
	"slices"
)

// Target is the port of a machine to which the traffic of one service goes.
type Target struct {
	*Endpoint // with only those addresses at which the port is this machine's
	Service   Service
	Addr      netip.AddrPort // with the first of them
	Share     uint16         // its weight in the range of a client; zero until Scale sets it

	draw float32 // used by Shuffle
}

// Select returns the targets of a service, the best first. The candidates must be sorted.
func Select(candidates []Endpoint, s Selector) []Target {
	return AppendSelected(make([]Target, 0, len(candidates)), candidates, s)
}

// AppendSelected appends the result of Select. For a few machines it allocates nothing.
func AppendSelected(out []Target, candidates []Endpoint, s Selector) []Target {
	var taken socketSet
	anySure := false
	for i := range candidates {
		e := &candidates[i]
		if e.Failing && anySure {
			break // the failing machines are last
		}
		service, ok := s.Of(e)
		if !ok {
			continue
		}
		t, valid := Target{Endpoint: e, Service: service}, false
		for j, text := range e.Addresses {
			addr, ok := parseAddress(text)
			socket := netip.AddrPortFrom(addr, uint16(service.Port))
			valid = valid || ok
			switch own := ok && taken.add(socket); {
			case own && !t.Addr.IsValid():
				t.Addr = socket
				fallthrough
			case own:
				if t.Endpoint != e {
					t.Addresses = append(t.Addresses, text)
				}
			case t.Endpoint == e:
				t.Endpoint = new(*e)
				t.Addresses = slices.Clone(e.Addresses[:j])
			}
		}
		anySure = anySure || valid && sure(e)
		if t.Addr.IsValid() {
			out = append(out, t)
		}
	}
	return out
}

// ofRank returns the index after the last target that has the rank of target i.
func ofRank(targets []Target, i int, locality string) int {
	rank := Rank(targets[i].Endpoint, locality)
	for i < len(targets) && Rank(targets[i].Endpoint, locality) == rank {
		i++
	}
	return i
}

// Addresses returns the addresses of an endpoint to which traffic can be sent.
func Addresses(e *Endpoint) iter.Seq[netip.Addr] {
	return func(yield func(netip.Addr) bool) {
		for _, text := range e.Addresses {
			if addr, ok := parseAddress(text); ok && !yield(addr) {
				return
			}
		}
	}
}

func parseAddress(text string) (_ netip.Addr, valid bool) {
	addr, err := netip.ParseAddr(text)
	if err != nil || addr.Zone() != "" {
		return netip.Addr{}, false
	}
	addr = addr.Unmap()
	return addr, !addr.IsUnspecified() && !addr.IsMulticast()
}

// socketSet is a set of addresses with ports. Its first few members need no allocation.
type socketSet struct {
	few  [32]netip.AddrPort
	n    int // members in few
	more map[netip.AddrPort]struct{}
}

// add adds a member, and reports whether it is new.
func (s *socketSet) add(socket netip.AddrPort) bool {
	if slices.Contains(s.few[:s.n], socket) {
		return false
	}
	if s.n < len(s.few) {
		s.few[s.n] = socket
		s.n++
		return true
	}
	if s.more == nil {
		s.more = map[netip.AddrPort]struct{}{}
	}
	before := len(s.more)
	s.more[socket] = struct{}{}
	return len(s.more) > before
}
