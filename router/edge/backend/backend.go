// Package backend turns the endpoints of a catalog into what proxies need: an address with
// a port, a name that is safe everywhere, and a rank. Templates, DNS, xDS and the gRPC
// resolver all use it, so they agree on where an app runs.
//
// A region is not trusted to send valid addresses and ports. Invalid ones are left out.
package backend

import (
	"encoding/binary"
	"encoding/hex"
	"iter"
	"net/netip"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// Backend is one port of a machine.
type Backend struct {
	*catalog.Endpoint
	Service catalog.Service
	Addr    netip.AddrPort // with the machine's first address
}

// Selector chooses the service of a machine.
type Selector struct {
	Names []string // the first one that the machine has counts; "" is a port without a name
	UDP   bool     // UDP services, else all others
}

// The services of requests that name none.
var (
	HTTP = Selector{Names: []string{"http", ""}}
	GRPC = Selector{Names: []string{"grpc", "", "http"}}
)

// Named returns the Selector of a TCP service, or standard if the name is empty. A port
// without a name counts as http.
func Named(service string, standard Selector) Selector {
	switch service {
	case "":
		return standard
	case "http":
		return HTTP
	}
	return Selector{Names: []string{service}}
}

// Of returns the selected service of a machine. Letter case does not matter, as in DNS.
func (s Selector) Of(e *catalog.Endpoint) (catalog.Service, bool) {
	for _, name := range s.Names {
		for _, service := range e.Services {
			if strings.EqualFold(service.Name, name) && IsUDP(service) == s.UDP && service.Port >= 1 && service.Port <= 65535 {
				return service, true
			}
		}
	}
	return catalog.Service{}, false
}

// IsUDP reports whether a service uses UDP. All other protocols count as TCP.
func IsUDP(s catalog.Service) bool { return strings.EqualFold(s.Protocol, "udp") }

// Select returns a backend for each endpoint that has the service and an address, in the
// order of the endpoints.
func Select(endpoints []catalog.Endpoint, s Selector) []Backend {
	out := make([]Backend, 0, len(endpoints))
	for i := range endpoints {
		e := &endpoints[i]
		service, ok := s.Of(e)
		if !ok {
			continue
		}
		for addr := range Addresses(e) {
			out = append(out, Backend{e, service, netip.AddrPortFrom(addr, uint16(service.Port))})
			break
		}
	}
	return out
}

// Addresses returns the addresses of an endpoint to which traffic can be sent.
func Addresses(e *catalog.Endpoint) iter.Seq[netip.Addr] {
	return func(yield func(netip.Addr) bool) {
		for _, text := range e.Addresses {
			addr, err := netip.ParseAddr(text)
			if err != nil || addr.Zone() != "" || addr.Is4In6() || addr.IsUnspecified() || addr.IsMulticast() {
				continue
			}
			// Another spelling of IPv6 could repeat an address, which proxies refuse.
			if (addr.Is4() || text == addr.String()) && !yield(addr) {
				return
			}
		}
	}
}

// Services returns the names of the endpoints' TCP services in lower case, sorted. A port
// without a name counts as http.
func Services(endpoints []catalog.Endpoint) []string {
	var names []string
	for i := range endpoints {
		if i > 0 && slices.Equal(endpoints[i].Services, endpoints[i-1].Services) {
			continue
		}
		for _, s := range endpoints[i].Services {
			switch {
			case IsUDP(s):
			case s.Name == "":
				names = append(names, "http")
			default:
				names = append(names, strings.ToLower(s.Name))
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Rank returns how early a proxy in a locality tries an endpoint; 0 is the best.
func Rank(e *catalog.Endpoint, locality string) int { return core.Rank(e, locality) }

// maxLabelID is how many bytes of a machine's id its label shows.
const maxLabelID = 24

// Label returns a DNS label that names a machine on its worker: the letters and digits of
// the start of its id, and a hash that keeps it apart from other machines.
func Label(e *catalog.Endpoint) string {
	label := make([]byte, 0, 64)
	for _, c := range []byte(e.Machine[:min(len(e.Machine), maxLabelID)]) {
		switch {
		case 'a' <= c && c <= 'z', '0' <= c && c <= '9':
			label = append(label, c)
		case 'A' <= c && c <= 'Z':
			label = append(label, c-'A'+'a')
		case len(label) > 0 && label[len(label)-1] != '-':
			label = append(label, '-')
		}
	}
	if len(label) > 0 && label[len(label)-1] != '-' {
		label = append(label, '-')
	}
	var hash [8]byte
	binary.BigEndian.PutUint64(hash[:], xxh3.HashStringSeed(e.Machine, xxh3.HashStringSeed(e.Worker, xxh3.HashString(e.Region))))
	return string(hex.AppendEncode(label, hash[:6]))
}
