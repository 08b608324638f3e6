package evict

import (
	"cmp"
	"context"
	"net"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/peer"
)

// checkSilent returns an error if a node answers at its gRPC address. Membership cannot tell a
// node that has ended from one whose UDP packets are dropped.
func (e *Evictor) checkSilent(ctx context.Context, name record.Node) error {
	address, gossip := e.addressesOf(name)
	if address == "" || address == e.GRPC {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, peer.AskTimeout)
	defer cancel()
	if e.RespondsAt(ctx, name, address) {
		return &adminport.IsolatedError{GRPC: address, Gossip: gossip}
	}
	return nil
}

// addressesOf returns the gRPC and UDP addresses of a node; each is empty if it is unknown. Only
// gateways announce their gRPC address. For other nodes it assumes the port of this node.
func (e *Evictor) addressesOf(name record.Node) (grpc, gossip string) {
	for _, w := range e.Workers() {
		if record.Node(w.Worker) == name {
			grpc = w.Gateway
		}
	}
	peers := e.Mesh.Peers()
	i := slices.IndexFunc(peers, func(p mesh.Peer) bool { return p.Node == name })
	if i < 0 {
		return grpc, ""
	}
	return cmp.Or(peers[i].Gateway, grpc, withPortOf(peers[i].Address, e.GRPC)), peers[i].Address
}

// withPortOf returns the host of address with the port of other; empty if either is invalid.
func withPortOf(address, other string) string {
	host, _, hostErr := net.SplitHostPort(address)
	_, port, portErr := net.SplitHostPort(other)
	if hostErr != nil || portErr != nil {
		return ""
	}
	return net.JoinHostPort(host, port)
}
