package resolver

import (
	"math/rand/v2"
	"sync/atomic"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/base"
	"google.golang.org/grpc/balancer/endpointsharding"
	"google.golang.org/grpc/balancer/pickfirst"
	"google.golang.org/grpc/connectivity"
)

// Policy is the name of the load-balancing policy. It is round_robin among the connected
// machines of the best rank, so worse machines get calls only while no better one answers.
const Policy = "firebreak_ranked"

func init() { balancer.Register(policy{}) } // grpc-go finds policies only in its registry

// rankKey is the key of an endpoint's rank in its attributes.
type rankKey struct{}

type policy struct{}

func (policy) Name() string { return Policy }

func (policy) Build(conn balancer.ClientConn, opts balancer.BuildOptions) balancer.Balancer {
	each := endpointsharding.NewBalancer(rankedConn{conn}, opts, balancer.Get(pickfirst.Name).Build, endpointsharding.Options{})
	return &rankedBalancer{Balancer: each, conn: conn}
}

// rankedBalancer keeps a connection to every endpoint.
type rankedBalancer struct {
	balancer.Balancer
	conn      balancer.ClientConn
	endpoints int
}

func (b *rankedBalancer) UpdateClientConnState(s balancer.ClientConnState) error {
	b.endpoints = len(s.ResolverState.Endpoints)
	return b.Balancer.UpdateClientConnState(balancer.ClientConnState{ResolverState: pickfirst.EnableHealthListener(s.ResolverState)})
}

// ResolverError makes calls fail with the resolver's reason while there is no endpoint.
func (b *rankedBalancer) ResolverError(err error) {
	if b.endpoints > 0 {
		b.Balancer.ResolverError(err)
		return
	}
	b.conn.UpdateState(balancer.State{ConnectivityState: connectivity.TransientFailure, Picker: base.NewErrPicker(err)})
}

// rankedConn replaces the picker of all connected endpoints by one of the best.
type rankedConn struct{ balancer.ClientConn }

func (c rankedConn) UpdateState(s balancer.State) {
	p, best := &roundRobin{}, 0
	for _, child := range endpointsharding.ChildStatesFromPicker(s.Picker) {
		rank, _ := child.Endpoint.Attributes.Value(rankKey{}).(int)
		switch {
		case child.State.ConnectivityState != connectivity.Ready:
		case len(p.pickers) == 0 || rank < best:
			p.pickers, best = []balancer.Picker{child.State.Picker}, rank
		case rank == best:
			p.pickers = append(p.pickers, child.State.Picker)
		}
	}
	if len(p.pickers) > 0 {
		p.next.Store(uint64(rand.Uint32()))
		s.Picker = p
	}
	c.ClientConn.UpdateState(s)
}

type roundRobin struct {
	pickers []balancer.Picker
	next    atomic.Uint64
}

func (p *roundRobin) Pick(info balancer.PickInfo) (balancer.PickResult, error) {
	return p.pickers[p.next.Add(1)%uint64(len(p.pickers))].Pick(info)
}
