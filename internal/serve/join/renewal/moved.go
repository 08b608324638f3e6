package renewal

import (
	"cmp"
	"net"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// movedTo returns l for a node with a gossip address. If the node had another one when it learned its
// seeds, the two change places among them. So the node neither waits for its own old address, nor
// counts as alone because it has taken the address of its only peer.
func (l Learned) movedTo(gossip string, source *identity.Source) Learned {
	old := cmp.Or(l.Gossip, certifiedAddress(gossip, source))
	if host, _, _ := net.SplitHostPort(gossip); old == gossip && !identity.IsDNSName(host) {
		return l // the certificate records an IP address
	}
	l.Gossip = gossip
	l.Seeds = slices.Clone(l.Seeds)
	for i, seed := range l.Seeds {
		switch seed {
		case old:
			l.Seeds[i] = gossip
		case gossip:
			l.Seeds[i] = old
		}
	}
	return l
}

// certifiedAddress returns an address, with the certificate's host if the certificate lacks its own.
func certifiedAddress(address string, source *identity.Source) string {
	chain, _ := source.Chain()
	hosts := identity.HostsOf(chain[0])
	if len(chain[0].IPAddresses) > 0 {
		hosts = slices.DeleteFunc(hosts, identity.IsDNSName) // they were granted, not advertised
	}
	if source.LacksHost(address) == "" || len(hosts) != 1 {
		return address
	}
	_, port, _ := net.SplitHostPort(address) // LacksHost has parsed it
	return net.JoinHostPort(hosts[0], port)
}
