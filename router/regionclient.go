package router

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/zeebo/xxh3"
	"golang.org/x/time/rate"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/fleet/presence"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/plan"
)

// Limits per region. No region uses up the limits of another.
const (
	maxAsks     = 64 // concurrent requests in each bulkhead; more are refused at once
	lookupRate  = 50 // lookups per second for apps that the directory cannot rule out in the region
	lookupBurst = 100
	hedgeRate   = 10 // hedged requests per second
	hedgeBurst  = 20
	avoidFor    = 3 * time.Second // a gateway that failed is tried last for this time
)

// regionClient sends requests to the gateways of one region. Safe for concurrent use.
type regionClient struct {
	// Set by newRegionClient, then constant.
	name    fleet.Region
	self    string // the router's name: routers try the gateways in different orders
	dial    func(addr string) (*grpc.ClientConn, error)
	record  func() presence.Region // the region's current record in the directory
	now     func() instant.Instant
	log     *slog.Logger
	metrics *metrics
	ping    func(ctx context.Context, g gateway, within time.Duration) bool

	// Set by newRegionClient; safe for concurrent use.
	own, users      *bulkhead
	unprovenLookups *rate.Limiter // of apps that the directory cannot rule out

	mu          sync.Mutex // guards the fields below; never held during I/O
	conns       map[string]*grpc.ClientConn
	failed      map[string]instant.Instant // time of the last failure by address
	latency     plan.Latency               // of the router's own requests
	lookupCache plan.LookupCache
	closed      bool
}

// newRegionClient initializes c, whose constant fields are set.
func newRegionClient(c *regionClient) *regionClient {
	c.ping = pingGateway
	c.conns = map[string]*grpc.ClientConn{}
	c.failed = map[string]instant.Instant{}
	c.own = newBulkhead()
	c.users = newBulkhead()
	c.unprovenLookups = rate.NewLimiter(lookupRate, lookupBurst)
	return c
}

// gateway is a gateway of the region with its connection.
type gateway struct {
	node    fleet.Worker
	address string
	conn    *grpc.ClientConn
}

var errNoGateway = errors.New("the directory lists no gateway of the region that this router is allowed to use")

// gateways returns the region's gateways in the order in which to try them: each router has
// its own order, and gateways that failed recently come last. It opens and closes
// connections to match the region's record.
func (c *regionClient) gateways() ([]gateway, error) {
	list := slices.Clone(c.record().Gateways)
	if len(list) == 0 {
		return nil, errNoGateway
	}
	slices.SortFunc(list, func(a, b presence.Gateway) int {
		return cmp.Compare(xxh3.HashString(c.self+"\x00"+string(a.Node)), xxh3.HashString(c.self+"\x00"+string(b.Node)))
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, errors.New("the router is stopping")
	}
	c.closeUnlisted(list)
	var out, avoided []gateway
	var errs []error
	for _, g := range list {
		conn, ok := c.conns[g.Address]
		if !ok {
			var err error
			if conn, err = c.dial(g.Address); err != nil { // does not connect yet, so it does not block
				errs = append(errs, err)
				continue
			}
			c.conns[g.Address] = conn
		}
		if at, ok := c.failed[g.Address]; ok && c.now().Since(at) < avoidFor {
			avoided = append(avoided, gateway{g.Node, g.Address, conn})
		} else {
			out = append(out, gateway{g.Node, g.Address, conn})
		}
	}
	if out = append(out, avoided...); len(out) == 0 {
		return nil, errors.Join(errs...)
	}
	return out, nil
}

// closeUnlisted closes the connections to gateways that are not in list. Closing a gRPC
// connection does not block.
func (c *regionClient) closeUnlisted(list []presence.Gateway) {
	for addr, conn := range c.conns {
		if !slices.ContainsFunc(list, func(g presence.Gateway) bool { return g.Address == addr }) {
			_ = conn.Close()
			delete(c.conns, addr)
			delete(c.failed, addr)
		}
	}
}

// otherGatewayReady reports whether any gateway except the one at address says that it is
// ready.
func (c *regionClient) otherGatewayReady(ctx context.Context, address string) bool {
	return c.otherGatewaySays(ctx, address, (*regionv1.StatusResponse).GetFit)
}

// isReportedDead reports whether another gateway is ready, and takes g for dead.
func (c *regionClient) isReportedDead(ctx context.Context, g gateway) bool {
	return c.otherGatewaySays(ctx, g.address, func(st *regionv1.StatusResponse) bool {
		return st.GetFit() && slices.ContainsFunc(st.GetMembers(), func(m *regionv1.Member) bool {
			return m.GetNode() == string(g.node) && m.GetState() == alarm.Dead
		})
	})
}

// otherGatewaySays reports whether the status of any gateway except the one at address matches.
func (c *regionClient) otherGatewaySays(ctx context.Context, address string, match func(*regionv1.StatusResponse) bool) bool {
	list, err := c.gateways()
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, switchTimeout)
	defer cancel()
	matched := make(chan bool, len(list))
	for _, g := range list {
		go func() {
			if g.address == address {
				matched <- false
				return
			}
			st, err := regionv1.NewRegionServiceClient(g.conn).Status(ctx, &regionv1.StatusRequest{})
			matched <- err == nil && match(st)
		}()
	}
	for range list {
		if <-matched {
			return true
		}
	}
	return false
}

// closeOthers closes the connections to gateways that are not in list.
func (c *regionClient) closeOthers(list []presence.Gateway) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closeUnlisted(list)
}

// close ends all connections.
func (c *regionClient) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	c.closeUnlisted(nil)
}

// allow reports whether the circuit breaker lets a request through. Failures of the router's
// own requests stop users' queries too, but not the reverse.
func (c *regionClient) allow(b *bulkhead) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.own.breaker.Open(c.now()) && b.breaker.Allow(c.now())
}

// recordOutcome tells the circuit breaker the outcome of a request. A success closes both
// breakers.
func (c *regionClient) recordOutcome(b *bulkhead, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, each := range []*bulkhead{c.own, c.users} {
		if ok || each == b {
			each.breaker.Record(ok, c.now(), rand.Float64())
		}
	}
}

// recordAttempt records the latency or the failure of one attempt at a gateway.
func (c *regionClient) recordAttempt(address string, took time.Duration, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err == nil:
		c.latency.Add(took)
		delete(c.failed, address)
	case !errors.Is(err, context.Canceled):
		c.failed[address] = c.now()
	}
}

// hedgeAfter returns after which time to ask a second gateway.
func (c *regionClient) hedgeAfter() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.latency.P95()
}

func (c *regionClient) cachedAnswer(app fleet.App) (plan.LookupAnswer, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lookupCache.Get(app, c.now())
}

func (c *regionClient) cacheAnswer(app fleet.App, a plan.LookupAnswer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	a.At = c.now()
	c.lookupCache.Put(app, a)
}

// recoverPanic turns a panic caused by a region's message into an error, so that it affects
// this region only. Call it with defer.
func (c *regionClient) recoverPanic(err *error) {
	if p := recover(); p != nil {
		c.log.Error("panic while reading a region's answer", "region", c.name, "panic", p)
		*err = fmt.Errorf("region %s: cannot read its answer: %v", c.name, p)
	}
}
