package endpoint

import (
	"cmp"
	"encoding/binary"
	"iter"
	"net/netip"
	"slices"
	"sort"
)

// Target is the port of a machine to which the traffic of one service goes.
type Target struct {
	*Endpoint // with only those addresses at which the port is this machine's
	Service   Service
	Addr      netip.AddrPort // with the first of them
	Rank      int            // a proxy uses a target only if those of lower ranks do not answer
	Load      float64        // the targets of one rank share the traffic in this proportion
	Share     uint16         // its Load in the range of a client; zero until Scale sets it
	Weight    uint16         // among the targets of its region and rank: that of its Endpoint, unless the trait share changes that

	role role    // used by pool
	draw float32 // used by Shuffle

	// For Offered, a target stands for a run of machines: see run.
	at   int32 // position of the first
	more int32 // how many follow it
}

// machines returns for how many machines the target stands.
func (t *Target) machines() int { return 1 + int(t.more) }

// Select returns the pool of a service for a proxy in locality, the best first. The candidates must
// come from Place.Arrange.
func Select(candidates []Endpoint, s Selector, locality string) []Target {
	return SelectInto(make([]Target, 0, usualPool(candidates)), candidates, s, locality)
}

// usualPool returns the number of candidates at home, or of all if the home has none.
func usualPool(candidates []Endpoint) int {
	return cmp.Or(len(HomeOf(candidates)), len(candidates))
}

// HomeOf returns the candidates in the proxy's home.
func HomeOf(candidates []Endpoint) []Endpoint {
	return candidates[:sort.Search(len(candidates), func(i int) bool { return !AtHome(&candidates[i]) })]
}

// SelectInto is Select, and reuses the memory of room. For a few machines it allocates nothing.
func SelectInto(room []Target, candidates []Endpoint, s Selector, locality string) []Target {
	home := HomeOf(candidates)
	taken := socketSet{expected: cmp.Or(len(home), len(candidates))}
	out, _ := appendTargets(room[:0], home, s, &taken)
	if r := regionOf(out); len(out) > 0 && r.isHealthyHome() {
		return pool(out) // however many machines other regions have, they cost no time
	}
	out, anySure := appendTargets(out, candidates[len(home):], s, &taken)
	if hasHome(candidates) {
		return pool(out)
	}
	for i := range out {
		t := &out[i]
		if t.Failing && anySure {
			out = out[:i] // the failing machines are last
			break
		}
		t.Rank = healthRank(t.Endpoint, locality)
		t.Load = float64(Weight(t.Endpoint))
	}
	for rank := range runs(out, sameRank) {
		limitWeights(rank)
	}
	return out
}

// hasHome reports whether the candidates were arranged for a proxy with a home.
func hasHome(candidates []Endpoint) bool {
	return len(candidates) > 0 && candidates[0].Distance != noHome
}

// appendTargets appends the candidates that have a service at an address and port that is not taken
// yet. It reports whether a candidate with the service is sure to answer.
func appendTargets(out []Target, candidates []Endpoint, s Selector, taken *socketSet) (_ []Target, anySure bool) {
	for i := range candidates {
		e := &candidates[i]
		service, ok := s.Of(e)
		if !ok {
			continue
		}
		t := Target{Endpoint: e, Service: service, Weight: e.Weight}
		for j, text := range e.Addresses {
			addr, ok := parseAddress(text)
			socket := netip.AddrPortFrom(addr, uint16(service.Port))
			anySure = anySure || ok && sure(e)
			switch own := ok && (e.Gone || taken.add(socket)); {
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
		if t.Addr.IsValid() {
			out = append(out, t)
		}
	}
	return out, anySure
}

// ofRank returns the index after the last target that has the rank of target i.
func ofRank(targets []Target, i int) int {
	rank := targets[i].Rank
	for i < len(targets) && targets[i].Rank == rank {
		i++
	}
	return i
}

// Best returns the targets that get the traffic while they answer.
func Best(targets []Target) []Target {
	if len(targets) == 0 {
		return nil
	}
	return targets[:ofRank(targets, 0)]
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
	n    int                 // members in few, or inMaps
	ipv4 map[uint64]struct{} // a map is much faster with numbers
	ipv6 map[netip.AddrPort]struct{}

	expected int // members; this only saves work
}

// inMaps means that the members of a socketSet are too many for its array.
const inMaps = -1

// add adds a member, and reports whether it is new.
func (s *socketSet) add(socket netip.AddrPort) bool {
	if s.n == inMaps {
		return s.addToMaps(socket)
	}
	if slices.Contains(s.few[:s.n], socket) {
		return false
	}
	if s.n < len(s.few) {
		s.few[s.n] = socket
		s.n++
		return true
	}
	s.n = inMaps
	for _, member := range s.few {
		s.addToMaps(member)
	}
	return s.addToMaps(socket)
}

func (s *socketSet) addToMaps(socket netip.AddrPort) bool {
	if !socket.Addr().Is4() {
		return addTo(&s.ipv6, socket, s.expected)
	}
	address := socket.Addr().As4()
	return addTo(&s.ipv4, uint64(binary.BigEndian.Uint32(address[:]))<<16|uint64(socket.Port()), s.expected)
}

// addTo adds a member to a set that may be nil, and reports whether it is new.
func addTo[K comparable](set *map[K]struct{}, member K, expected int) bool {
	if *set == nil {
		*set = make(map[K]struct{}, expected)
	}
	before := len(*set)
	(*set)[member] = struct{}{}
	return len(*set) > before
}
