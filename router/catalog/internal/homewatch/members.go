package homewatch

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

const (
	membersEvery = 5 * time.Second // between two requests for a node's members, at least, and the limit of each
	maxMembers   = 8               // the gateways, and the standbys that would replace them all
	maxHosts     = 20_000          // they fit into the Book's file
)

// learnMembers asks the node of l for its live peers whenever workersChanged receives, until ctx ends.
// So the catalog finds its home without a router, even after all the gateways that it knew are gone.
func (w *Watcher) learnMembers(ctx context.Context, l *link, workersChanged chan struct{}) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-workersChanged:
		}
		call, cancel := context.WithTimeout(ctx, membersEvery)
		s, err := regionv1.NewRegionServiceClient(l.conn).Status(call, &regionv1.StatusRequest{})
		cancel()
		if err != nil {
			wakeup.Send(workersChanged)
		} else {
			w.Book.addMembers(liveAddresses(l.address, s.GetMembers()))
			w.Book.setHosts(hostsOf(s))
			w.emit(ctx, core.NodeEvent{Kind: core.NodeHosts, Hosts: w.Book.Hosts()})
		}
		_ = backoff.Wait(ctx, membersEvery+rand.N(membersEvery)) // the next round notices the end of ctx
	}
}

// liveAddresses returns the gRPC addresses of the node at address and of its live members, gateways
// first. Only gateways announce their port. For the others it assumes the port of that node.
func liveAddresses(address string, members []*regionv1.Member) []string {
	_, port, _ := net.SplitHostPort(address) // it was dialed, so it is valid
	var gateways, others []string
	for _, m := range members {
		host, _, err := net.SplitHostPort(m.GetAddress())
		switch {
		case !m.GetConnected() || m.GetState() != "alive":
		case m.GetGateway() != "":
			gateways = append(gateways, m.GetGateway())
		case err == nil:
			others = append(others, net.JoinHostPort(host, port))
		}
	}
	return slices.Concat([]string{address}, gateways, others)
}

// hostsOf returns the IP addresses of a node and of its members, sorted. A dead host counts until
// it is removed or expires: the network still leads there.
func hostsOf(s *regionv1.StatusResponse) (hosts []netip.Addr) {
	for _, m := range append(s.GetMembers(), &regionv1.Member{Address: s.GetGrpc()}) {
		if socket, err := netip.ParseAddrPort(m.GetAddress()); err == nil && m.GetState() != "expired" {
			hosts = append(hosts, socket.Addr().Unmap())
		}
	}
	slices.SortFunc(hosts, netip.Addr.Compare)
	hosts = slices.Compact(hosts)
	return hosts[:min(len(hosts), maxHosts)]
}

// Hosts returns the IP addresses of the home's hosts, as a node has last named them. Do not modify them.
func (b *Book) Hosts() []netip.Addr {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.learned.Hosts
}

func (b *Book) setHosts(hosts []netip.Addr) {
	b.mu.Lock()
	changed := !slices.Equal(b.learned.Hosts, hosts)
	b.learned.Hosts = hosts
	b.mu.Unlock()
	if changed {
		wakeup.Send(b.unsaved)
	}
}

// addMembers puts the addresses of live nodes before those known so far. It keeps those while there is
// room, because the node that has named the new ones may be cut off from its peers.
func (b *Book) addMembers(addresses []string) {
	b.mu.Lock()
	all := network.Distinct(addresses, b.learned.Members)
	b.mu.Unlock()
	b.replace(&b.learned.Members, all[:min(len(all), maxMembers)])
}

// DialOrder returns all addresses: the gateways in random order, then the other members.
func (b *Book) DialOrder() []string {
	gateways := b.addresses()
	rand.Shuffle(len(gateways), func(i, j int) { gateways[i], gateways[j] = gateways[j], gateways[i] })
	b.mu.Lock()
	defer b.mu.Unlock()
	return network.Distinct(gateways, b.learned.Members)
}
