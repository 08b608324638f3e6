// Package acmeedges tells the edges that get certificates by ACME of each other, so that they can pass
// on the CA's challenges. It keeps nothing on disk: each edge calls every router again and again.
package acmeedges

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	keepFor    = 2 * time.Minute // after an edge's last call
	maxEdges   = 1000
	maxPerName = 16 // edges may share a certificate
)

type edge struct {
	name    string
	address netip.AddrPort
	joined  bool
}

// Table has the edges that have called lately. The zero value is empty. Safe for concurrent use.
type Table struct {
	mu     sync.Mutex
	called map[edge]time.Time
}

// Exchange notes the caller, and returns the other edges whose reports show a public proxy. An edge reports to
// one router, but calls all.
func (t *Table) Exchange(
	ctx context.Context, req *routerv1.ExchangeAcmeEdgesRequest, reports []*routerv1.EdgeReport,
) (*routerv1.ExchangeAcmeEdgesResponse, error) {
	id, _ := rpc.PeerID(ctx)
	address, ok := addressOf(req.GetListen(), rpc.PeerIP(ctx))
	if !ok {
		return nil, status.Error(codes.InvalidArgument, "listen: want a port with an optional unicast IP address, such as :80")
	}
	certificate := rpc.PeerCertificate(ctx)
	others, ok := t.exchange(edge{id.Name, address, certificate != nil && identity.IsIssued(certificate)}, time.Now())
	if !ok {
		return nil, status.Errorf(codes.ResourceExhausted, "limit reached: %d edges with ACME, and %d with one name", maxEdges, maxPerName)
	}
	return &routerv1.ExchangeAcmeEdgesResponse{Edges: public(others, reports)}, nil
}

func public(edges []edge, reports []*routerv1.EdgeReport) (out []*routerv1.AcmeEdge) {
	isPublic := map[string]bool{}
	for _, r := range reports {
		if r.GetFacts().GetRouteSettings() != nil { // only public edges have them
			isPublic[r.GetName()] = true
		}
	}
	for _, e := range edges {
		if isPublic[e.name] {
			out = append(out, &routerv1.AcmeEdge{Name: e.name, Address: e.address.String(), Joined: e.joined})
		}
	}
	return out
}

// addressOf returns where other edges reach a listener. One on all addresses gets the caller's IP address.
func addressOf(listen, callerIP string) (netip.AddrPort, bool) {
	host, port, _ := net.SplitHostPort(listen) // an error leaves no port
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = callerIP
	}
	address, err := netip.ParseAddrPort(net.JoinHostPort(host, port))
	ip := address.Addr()
	return address, err == nil && ip.Zone() == "" && (ip.IsGlobalUnicast() || ip.IsLoopback() && net.ParseIP(callerIP).IsLoopback())
}

func (t *Table) exchange(caller edge, now time.Time) (others []edge, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.called == nil {
		t.called = map[edge]time.Time{}
	}
	maps.DeleteFunc(t.called, func(e edge, at time.Time) bool { return e == caller || now.Sub(at) > keepFor })
	namesakes := 0
	for e := range t.called {
		others = append(others, e)
		if e.name == caller.name {
			namesakes++
		}
	}
	if len(others) >= maxEdges || namesakes >= maxPerName {
		return nil, false
	}
	t.called[caller] = now
	slices.SortFunc(others, func(a, b edge) int { return cmp.Or(cmp.Compare(a.name, b.name), a.address.Compare(b.address)) })
	return others, true
}
