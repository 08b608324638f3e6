// Package pooltest is a client of WatchPools. It does what the comments of pool.proto tell a proxy to do.
package pooltest

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
)

// Proxy has pools and routes, and keeps them from one stream to the next. Not safe for concurrent use.
type Proxy struct {
	Pools          map[string]*Pool
	Routes         map[string]map[string]*poolv1.Route // by host, and then by path
	RoutesComplete bool
	Refused        map[string]string // reasons by name

	Stream     poolv1.PoolService_WatchPoolsClient
	Disconnect func() // breaks the stream, as a crash does

	t testing.TB
}

// Pool is a pool with all its changes applied.
type Pool struct {
	Last              *poolv1.Pool // its last message
	Endpoints, Asleep map[string]*poolv1.Endpoint
}

// Connect returns a proxy that has sent its first request. target is host:port or unix:PATH.
func Connect(t testing.TB, target string, first *poolv1.WatchPoolsRequest) *Proxy {
	t.Helper()
	p := &Proxy{t: t, Pools: map[string]*Pool{}, Routes: map[string]map[string]*poolv1.Route{}, Refused: map[string]string{}}
	p.Reconnect(target, first)
	return p
}

// Reconnect opens a new stream.
func (p *Proxy) Reconnect(target string, first *poolv1.WatchPoolsRequest) {
	p.t.Helper()
	conn, err := grpc.NewClient(target, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	if err != nil {
		p.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(p.t.Context(), 2*time.Minute)
	p.Disconnect = func() {
		cancel()
		conn.Close()
	}
	p.t.Cleanup(p.Disconnect)
	if p.Stream, err = poolv1.NewPoolServiceClient(conn).WatchPools(ctx); err != nil {
		p.t.Fatal(err)
	}
	p.Send(first)
}

// Send sends a request.
func (p *Proxy) Send(req *poolv1.WatchPoolsRequest) {
	p.t.Helper()
	if err := p.Stream.Send(req); err != nil {
		p.t.Fatal(err)
	}
}

// Next waits for an update, applies it, and returns its messages.
func (p *Proxy) Next() (parts []*poolv1.WatchPoolsResponse) {
	p.t.Helper()
	for more := true; more; {
		part, err := p.Stream.Recv()
		if err != nil {
			p.t.Fatal(err)
		}
		p.apply(part)
		parts = append(parts, part)
		more = part.GetMore()
	}
	return parts
}

// NextCheck applies updates until one has a check.
func (p *Proxy) NextCheck() *poolv1.Check {
	p.t.Helper()
	for {
		if parts := p.Next(); parts[len(parts)-1].GetCheck() != nil {
			return parts[len(parts)-1].GetCheck()
		}
	}
}

// Answer answers a check. An empty failure passes it.
func (p *Proxy) Answer(check *poolv1.Check, failure string) {
	p.t.Helper()
	p.Send(&poolv1.WatchPoolsRequest{Answer: &poolv1.Answer{Check: check.GetId(), Failure: failure}})
}

// Until applies updates until a condition holds.
func (p *Proxy) Until(done func() bool) {
	p.t.Helper()
	for !done() {
		p.Next()
	}
}

func (p *Proxy) apply(part *poolv1.WatchPoolsResponse) {
	for _, change := range part.GetPools() {
		if change.GetReplace() {
			p.Pools[change.GetName()] = &Pool{Endpoints: map[string]*poolv1.Endpoint{}, Asleep: map[string]*poolv1.Endpoint{}}
		}
		pool := p.Pools[change.GetName()]
		pool.Last = change
		applyList(pool.Endpoints, change.GetRemovedEndpoints(), change.GetEndpoints())
		applyList(pool.Asleep, change.GetRemovedAsleep(), change.GetAsleep())
	}
	for _, name := range part.GetRemovedPools() {
		delete(p.Pools, name)
	}
	for _, r := range part.GetRefusals() {
		p.Refused[r.GetPool()] = r.GetReason()
	}
	if routes := part.GetRoutes(); routes != nil {
		p.applyRoutes(routes)
	}
}

func applyList(list map[string]*poolv1.Endpoint, removed []string, changed []*poolv1.Endpoint) {
	for _, key := range removed {
		delete(list, key)
	}
	for _, e := range changed {
		list[e.GetKey()] = e
	}
}

func (p *Proxy) applyRoutes(routes *poolv1.Routes) {
	p.RoutesComplete = routes.GetComplete()
	if routes.GetReplace() {
		clear(p.Routes)
	}
	for _, r := range routes.GetRemoved() {
		delete(p.Routes[r.GetHost()], r.GetPath())
		if len(p.Routes[r.GetHost()]) == 0 {
			delete(p.Routes, r.GetHost())
		}
	}
	for _, r := range routes.GetRoutes() {
		if p.Routes[r.GetHost()] == nil {
			p.Routes[r.GetHost()] = map[string]*poolv1.Route{}
		}
		p.Routes[r.GetHost()][r.GetPath()] = r
	}
}

// Match returns the route of a host name in lower case and a decoded path, or nil.
func (p *Proxy) Match(host, urlPath string) *poolv1.Route {
	routes := p.Routes[host]
	if routes == nil {
		_, parent, _ := strings.Cut(host, ".")
		routes = p.Routes["*."+parent]
	}
	prefix := path.Clean(urlPath)
	for routes[prefix] == nil && prefix != "" {
		prefix = prefix[:strings.LastIndex(prefix, "/")]
	}
	return routes[prefix]
}

// String returns the sorted addresses of each rank, with "|" between ranks. It is "unknown" for a nil Pool.
func (p *Pool) String() string {
	if p == nil {
		return "unknown"
	}
	ranks := map[uint32][]string{}
	for _, e := range p.Endpoints {
		ranks[e.GetBackup()] = append(ranks[e.GetBackup()], e.GetAddress())
	}
	var texts []string
	for _, backup := range slices.Sorted(maps.Keys(ranks)) {
		texts = append(texts, strings.Join(slices.Sorted(slices.Values(ranks[backup])), " "))
	}
	return strings.Join(texts, " | ")
}

// Shares returns the part of the traffic that each address gets. It leaves out the backups.
func (p *Pool) Shares() map[string]float64 {
	weights := map[string]float64{} // by region
	for _, e := range p.Endpoints {
		if e.GetBackup() == 0 {
			weights[e.GetRegion()] += float64(e.GetWeight())
		}
	}
	shares := map[string]float64{}
	for _, region := range p.Last.GetRegions() {
		for _, e := range p.Endpoints {
			if e.GetBackup() == 0 && e.GetRegion() == region.GetName() {
				shares[e.GetAddress()] = region.GetShare() * float64(e.GetWeight()) / weights[e.GetRegion()]
			}
		}
	}
	return shares
}
