package join

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	handshakeWithin = 3 * time.Second // a host that drops packets costs this much
	answerWithin    = 15 * time.Second
)

// known has the addresses that a process has from its configuration file and from the issuer,
// without its own.
type known struct {
	globals, routers, seeds []string
	revoked                 []renewal.Revoked
}

func (k known) isRevoked(h identity.Holder) bool {
	same := func(r renewal.Revoked) bool { return r.Identity == h.ID.String() && r.Host == h.Host }
	return slices.ContainsFunc(k.revoked, same)
}

func knownTo(f config.File) known {
	var k known
	switch f := f.(type) {
	case *config.Region:
		k.globals = f.Globals
	case *config.Router:
		k.globals = f.Globals
	case *config.Edge:
		k.routers = f.Routers
	}
	l, _ := renewal.ReadLearned(f.Shared().TLS.Files()) // the process also goes on without a damaged file
	own := renewal.AddressesOf(f)
	skip := append(l.Gone, own.GetGrpc(), own.GetGossip())
	merge := func(lists ...[]string) []string { return network.Without(network.Distinct(lists...), skip...) }
	return known{merge(l.Globals, k.globals), merge(l.Routers, k.routers), merge(l.Seeds, config.GossipOf(f).Seeds), l.Revoked}
}

// ask calls the process at a host:port with a certificate.
func ask(ctx context.Context, f identity.Files, address string, call client.Call) error {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	return clientFor(f, address).Ask(ctx, client.AnyRole, client.Endpoint{Address: address}, call)
}

func clientFor(f identity.Files, address string) *client.Client {
	return client.Exactly(client.Settings{Node: address, Cert: f.Cert, Key: f.Key, CA: f.CA}, handshakeWithin)
}

// askAll calls several processes at once. Results and errors are in the order of the addresses.
func askAll[R any](
	ctx context.Context, f identity.Files, addresses []string, call func(context.Context, *client.Conn) (R, error),
) ([]R, []error) {
	return client.All(addresses, func(address string) (result R, _ error) {
		err := ask(ctx, f, address, client.Into(&result, call))
		return result, err
	})
}

// handshakes returns for each address why no process of the fleet answers there, or nil.
func handshakes(ctx context.Context, f identity.Files, addresses []string) []error {
	_, errs := askAll(ctx, f, addresses, func(context.Context, *client.Conn) (any, error) { return nil, nil })
	return errs
}

// gatewaysOf returns the gRPC addresses of a region's gateways, as far as the routers answer.
func gatewaysOf(ctx context.Context, f identity.Files, routers []string, region string) (gateways []string) {
	statuses, _ := askAll(ctx, f, routers, routerStatus)
	for _, s := range statuses {
		for _, r := range s.GetRegions() {
			if r.GetRegion() == region {
				gateways = network.Distinct(gateways, r.GetGateways())
			}
		}
	}
	return gateways
}

func routerStatus(ctx context.Context, conn *client.Conn) (*routerv1.StatusResponse, error) {
	return conn.Router().Status(ctx, &routerv1.StatusRequest{})
}

func isDenied(err error) bool { return exit.Code(err) == exit.Denied }

// isDown reports whether a host has refused a connection. A firewall drops packets instead.
func isDown(err error) bool { return errors.Is(err, syscall.ECONNREFUSED) }

// nameGlobalPort adds the port to the error of a join, if packets to it may be dropped.
func nameGlobalPort(err error, globals []string) error {
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() || errors.Is(err, syscall.EHOSTUNREACH) {
		return fmt.Errorf("TCP port %s from this host to the global nodes is blocked, or their hosts are down\n%w",
			portOf(globals[0]), err)
	}
	return err
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}

// withPortOf returns the hosts of some addresses with the port of another.
func withPortOf(other string, addresses []string) (out []string) {
	for _, address := range addresses {
		host, _, _ := net.SplitHostPort(address)
		out = append(out, net.JoinHostPort(host, portOf(other)))
	}
	return out
}
