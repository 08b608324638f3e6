package installation

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// Advertises reports whether a role of this host has an IP address or a DNS name as its address.
func (l Layout) Advertises(host string) bool {
	return slices.ContainsFunc(l.Roles(), func(role config.Role) bool {
		f, _ := l.Load(role) // the caller reports an invalid file
		return f != nil && Advertised(f) == host
	})
}

// Explain returns notes that say why an address was detected, and which others the host has. It
// returns none for an address that the user gave, or that another role uses already.
func (l Layout) Explain(a Address) []string {
	if !a.Detected || l.Advertises(a.Host) {
		return nil
	}
	return l.explain(a, hostLinks())
}

func (l Layout) explain(a Address, links []link) []string {
	own, _ := netip.ParseAddr(a.Host) // a detected address is an IP address
	chosen := a.Host
	var others []string
	var suggested string // the first of them
	for _, one := range links {
		for _, ip := range one.ips {
			named := fmt.Sprintf("%s (%s)", ip, one.name)
			if ip == own {
				chosen = named
			} else if one.leadsToHosts() && ip.IsGlobalUnicast() && ip.Is4() == own.Is4() {
				others = append(others, named)
				suggested = cmp.Or(suggested, ip.String())
			}
		}
	}
	notes := []string{"using the address " + chosen + ", because " + a.Why}
	if len(others) > 0 {
		notes = append(notes, fmt.Sprintf("this host also has %s; to change the address, run: %s",
			strings.Join(others, ", "), fleet.Command(l.Words("join", "--address", suggested)...)))
	}
	if own.IsGlobalUnicast() && !endpoint.IsPrivate(own) {
		notes = append(notes, a.Host+" is a public address; requests between regions are not encrypted without a private network: "+
			"see docs/guides/two-providers.md")
	}
	return notes
}
