package resolver

import (
	"math/bits"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/base"
	"google.golang.org/grpc/balancer/endpointsharding"
	"google.golang.org/grpc/balancer/pickfirst"
	"google.golang.org/grpc/connectivity"
)

// Policy is the name of the load-balancing policy. It is a weighted round robin among the
// connected machines of the best rank, so worse machines get calls only while no better one answers.
const Policy = "firebreak_ranked"

func init() { balancer.Register(policy{}) } // grpc-go finds policies only in its registry

// share decides how many calls an endpoint gets.
type share struct{ rank, weight int }

// shareKey is the key of an endpoint's share in its attributes.
type shareKey struct{}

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
		share, _ := child.Endpoint.Attributes.Value(shareKey{}).(share)
		switch {
		case child.State.ConnectivityState != connectivity.Ready:
		case len(p.pickers) == 0 || share.rank < best:
			p, best = &roundRobin{}, share.rank
			fallthrough
		case share.rank == best:
			p.add(child.State.Picker, uint64(max(1, share.weight))) // another resolver gives no weight
		}
	}
	if len(p.pickers) > 0 {
		p.next.Store(uint64(rand.Uint32()))
		s.Picker = p
	}
	c.ClientConn.UpdateState(s)
}

// roundRobin picks endpoints in turn, each as often as its weight says. Pick is safe for concurrent use.
type roundRobin struct {
	pickers []balancer.Picker
	sums    []uint64 // for each picker, the sum of the weights up to and including its own
	total   uint64
	unequal bool // the weights differ
	next    atomic.Uint64
}

func (p *roundRobin) add(picker balancer.Picker, weight uint64) {
	p.total += weight
	p.pickers, p.sums = append(p.pickers, picker), append(p.sums, p.total)
	p.unequal = p.unequal || weight != p.sums[0]
}

// goldenRatio is the fraction of that number, times 2^64. Any run of its multiples is spread evenly
// over all uint64, so the shares hold for few calls too, and no endpoint gets its calls in a burst.
const goldenRatio = 0x9e3779b97f4a7c15

func (p *roundRobin) Pick(info balancer.PickInfo) (balancer.PickResult, error) {
	turn := p.next.Add(1)
	if !p.unequal {
		return p.pickers[turn%uint64(len(p.pickers))].Pick(info)
	}
	point, _ := bits.Mul64(turn*goldenRatio, p.total) // below total
	i, _ := slices.BinarySearch(p.sums, point+1)
	return p.pickers[i].Pick(info)
}
