package endpoint

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Cause says why a proxy refuses an address of a machine. Reports have these words.
type Cause string

// The causes.
const (
	Loopback    Cause = "loopback"     // it would reach some program on the proxy's own host
	ClearText   Cause = "clear-text"   // anyone on the way to another region could read the requests
	HomeAddress Cause = "home-address" // it would reach the home's host or machine, and not the foreign one
)

// Refusal is about the first address of a machine, which is the one that a proxy dials. It is zero if the
// proxy accepts that address.
type Refusal struct {
	Cause  Cause
	Socket netip.AddrPort // with the port of a refused service, if the machine has one
	Warns  bool           // operators must hear of it
}

// Admit removes the addresses of a machine to which the proxy must send nothing. If all are public, the
// machine keeps them for its TLS and UDP ports, and loses its other ports. Admit modifies no slice of e, and
// allocates nothing unless it removes something. A proxy without a home admits everything.
func (p Place) Admit(e *Endpoint) Refusal {
	isRefused := func(address string) bool { return p.causeAgainst(e, address) != "" }
	if p.Home == "" || !slices.ContainsFunc(e.Addresses, isRefused) {
		return Refusal{}
	}
	refusal := p.refusalOf(e)
	all := e.Addresses
	e.Addresses = slices.DeleteFunc(slices.Clone(all), isRefused)
	if len(e.Addresses) > 0 || e.Region == p.Home {
		return refusal
	}
	others := slices.DeleteFunc(slices.Clone(e.Services), isClearText)
	if len(others) == 0 {
		return refusal
	}
	if refusal.Cause == ClearText {
		refusal.Warns = !servesOverTLS(e)
	}
	e.Services = others
	e.Addresses = slices.DeleteFunc(slices.Clone(all), isRefused)
	return refusal
}

// causeAgainst returns "" if all services of a machine may be used at one of its addresses.
func (p Place) causeAgainst(e *Endpoint, text string) Cause {
	address, valid := parseAddress(text)
	switch {
	case address.IsLoopback():
		if !p.OneHost && !p.isOnHost(e) {
			return Loopback
		}
	case !valid || e.Region == p.Home:
	case p.isPrivate(address):
		if apps, used := p.HomeAddresses[address]; used && !slices.Contains(apps, e.App) {
			return HomeAddress
		}
	case slices.ContainsFunc(e.Services, isClearText):
		return ClearText
	}
	return ""
}

func (p Place) refusalOf(e *Endpoint) Refusal {
	cause := p.causeAgainst(e, e.Addresses[0])
	if cause == "" {
		return Refusal{}
	}
	var port uint32
	if len(e.Services) > 0 {
		port = e.Services[max(0, slices.IndexFunc(e.Services, isClearText))].Port
	}
	address, _ := parseAddress(e.Addresses[0])
	return Refusal{Cause: cause, Socket: netip.AddrPortFrom(address, uint16(port)), Warns: cause != Loopback}
}

// isOnHost reports whether a machine runs on the proxy's own host.
func (p Place) isOnHost(e *Endpoint) bool {
	return e.Region == p.Home && slices.ContainsFunc(p.Hosts, func(host string) bool { return strings.EqualFold(host, e.Worker) })
}

// isClearText reports whether a proxy would send plain HTTP to a service. A route may lead to any TCP port.
func isClearText(s Service) bool { return !isUDP(s) && Speaks(s) != HTTPS }

// servesOverTLS reports whether a machine speaks TLS, and its plain ports are only side ports, as for metrics.
func servesOverTLS(e *Endpoint) bool {
	isDefault := func(s Service) bool { return isClearText(s) && (nameOf(s) == "http" || nameOf(s) == "grpc") }
	return slices.ContainsFunc(e.Services, func(s Service) bool { return Speaks(s) == HTTPS }) && !slices.ContainsFunc(e.Services, isDefault)
}

func (p Place) isPrivate(address netip.Addr) bool {
	return IsPrivate(address) || slices.ContainsFunc(p.PrivateNetworks, func(n netip.Prefix) bool { return n.Contains(address) })
}

// sharedSpace is the address space of RFC 6598, which Tailscale and some clouds use.
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

// IsPrivate reports whether the internet does not route an address.
func IsPrivate(address netip.Addr) bool {
	return address.IsPrivate() || sharedSpace.Contains(address) || address.IsLoopback() || address.IsLinkLocalUnicast()
}

// ParseNetworks parses the ranges that an operator has declared private. It stops at the first invalid one.
func ParseNetworks(texts []string) (networks []netip.Prefix, err error) {
	for _, text := range texts {
		network, err := netip.ParsePrefix(text)
		if err != nil || network.Addr().Is4In6() {
			return networks, fmt.Errorf("%.60q: want a range such as 203.0.113.0/24, or 203.0.113.7/32 for one address", text)
		}
		networks = append(networks, network)
	}
	return networks, nil
}
