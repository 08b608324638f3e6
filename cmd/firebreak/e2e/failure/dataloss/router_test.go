//go:build integration

package dataloss

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
)

// addEdge adds an edge whose home is the region of a node. While a host has the edge's name, the
// fleet expects the node's machine in its DNS answers.
func (f *fleet) addEdge(name string, node *host) *host {
	f.t.Helper()
	region, _, _ := strings.Cut(node.Name, "-")
	f.expected = append(f.expected, func() error {
		edge := f.hosts[name]
		if edge == nil {
			return nil
		}
		resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, edge.IP+":7753")
		}}
		if got, err := resolver.LookupHost(f.t.Context(), region+"-app.firebreak.internal."); !slices.Contains(got, node.IP) {
			return fmt.Errorf("edge %s answers %v, %v", name, got, err)
		}
		return nil
	})
	return f.add(name, "--role", "edge", "--region", region)
}

// replaceHost loses a host, and joins another one under its name, as the alarm about it says.
func (f *fleet) replaceHost(old *host, sameAddress bool, tokenFlags ...string) {
	f.t.Helper()
	f.seen(old, 0)
	old.lose()
	f.noticed()
	next := f.newHost(old.Name)
	if sameAddress {
		next.IP = old.IP
	}
	next.Join(f.t, f.Operator.Token(f.t, append(tokenFlags, "--replace", old.Name)...))
	f.Operator.Run(f.t, "join", "--dir", next.Dir) // as join says, to wait until the host is ready
	f.recover()
}

// playLosses lets one of two hosts lose a role's data, then both, and then replaces the first twice.
func (f *fleet) playLosses(role string, one, other *host, tokenFlags ...string) {
	f.t.Helper()
	f.settle()
	for _, hosts := range [][]*host{{one}, {one, other}} {
		for _, loss := range diskLosses {
			f.loseDisks(loss, role, hosts...)
			f.recover()
		}
	}
	for _, sameAddress := range []bool{true, false} {
		f.replaceHost(f.hosts[one.Name], sameAddress, append(tokenFlags, "--role", role)...)
	}
}

func TestRoutersRecoverByThemselves(t *testing.T) {
	f, _ := newFleetWithOrders(t)
	f.playLosses("router", f.add("router", "--role", "router"), f.first)
}

func TestEdgesRecoverByThemselves(t *testing.T) {
	f := newFleet(t)
	node := f.addRegion("iad", 1)[0]
	f.playLosses("edge", f.addEdge("edge-1", node), f.addEdge("edge-2", node), "--region", "iad")
}
