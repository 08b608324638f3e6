package regionclient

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
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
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

// switchTimeout limits the wait for the other gateways' statuses.
const switchTimeout = 2 * time.Second

// Client sends requests to the gateways of one region. Safe for concurrent use.
type Client struct {
	// Set by newClient, then constant.
	name    fleet.Region
	self    string // the router's name: routers try the gateways in different orders
	dial    func(addr string) (*grpc.ClientConn, error)
	record  func() appreport.Region // the region's current record in the directory
	now     func() instant.Instant
	log     *slog.Logger
	metrics Metrics
	ping    func(ctx context.Context, g Gateway, within time.Duration) bool

	// Set by newClient; safe for concurrent use.
	own, users, unlisted *bulkhead

	mu          sync.Mutex // guards the fields below; never held during I/O
	conns       map[string]*grpc.ClientConn
	failed      map[string]instant.Instant // time of the last failure by address
	latency     plan.Latency               // of the router's own requests
	lookupCache plan.LookupCache
	closed      bool
}

// newClient initializes c, whose constant fields are set.
func newClient(c *Client) *Client {
	c.ping = pingGateway
	c.conns = map[string]*grpc.ClientConn{}
	c.failed = map[string]instant.Instant{}
	c.own = newBulkhead()
	c.users = newBulkhead()
	c.unlisted = newBulkhead()
	return c
}

// Gateway is a gateway of the region with its connection.
type Gateway struct {
	Node    fleet.Worker
	Address string
	Conn    *grpc.ClientConn
}

var errNoGateway = errors.New("the directory lists no gateway of the region that this router is allowed to use")

// Record returns the region's current record in the directory, without the denied gateways.
func (c *Client) Record() appreport.Region { return c.record() }

// Gateways returns the region's gateways in the order in which to try them: each router has
// its own order, and gateways that failed recently come last. It opens and closes
// connections to match the region's record.
func (c *Client) Gateways() ([]Gateway, error) {
	list := slices.Clone(c.record().Gateways)
	if len(list) == 0 {
		return nil, errNoGateway
	}
	slices.SortFunc(list, func(a, b appreport.Gateway) int {
		return cmp.Compare(xxh3.HashString(c.self+"\x00"+string(a.Node)), xxh3.HashString(c.self+"\x00"+string(b.Node)))
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, errors.New("the router is stopping")
	}
	c.closeUnlisted(list)
	var out, avoided []Gateway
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
			avoided = append(avoided, Gateway{g.Node, g.Address, conn})
		} else {
			out = append(out, Gateway{g.Node, g.Address, conn})
		}
	}
	if out = append(out, avoided...); len(out) == 0 {
		return nil, errors.Join(errs...)
	}
	return out, nil
}

// closeUnlisted closes the connections to gateways that are not in list. Closing a gRPC
// connection does not block.
func (c *Client) closeUnlisted(list []appreport.Gateway) {
	for addr, conn := range c.conns {
		if !slices.ContainsFunc(list, func(g appreport.Gateway) bool { return g.Address == addr }) {
			_ = conn.Close()
			delete(c.conns, addr)
			delete(c.failed, addr)
		}
	}
}

// OtherGatewayReady reports whether any gateway except the one at address says that it is
// ready.
func (c *Client) OtherGatewayReady(ctx context.Context, address string) bool {
	return c.otherGatewaySays(ctx, address, (*regionv1.StatusResponse).GetFit)
}

// IsReportedDead reports whether another gateway is ready, and takes g for dead.
func (c *Client) IsReportedDead(ctx context.Context, g Gateway) bool {
	return c.otherGatewaySays(ctx, g.Address, func(st *regionv1.StatusResponse) bool {
		return st.GetFit() && slices.ContainsFunc(st.GetMembers(), func(m *regionv1.Member) bool {
			return m.GetNode() == string(g.Node) && m.GetState() == alarm.Dead
		})
	})
}

// otherGatewaySays reports whether the status of any gateway except the one at address matches.
func (c *Client) otherGatewaySays(ctx context.Context, address string, match func(*regionv1.StatusResponse) bool) bool {
	list, err := c.Gateways()
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, switchTimeout)
	defer cancel()
	matched := make(chan bool, len(list))
	for _, g := range list {
		go func() {
			if g.Address == address {
				matched <- false
				return
			}
			st, err := regionv1.NewRegionServiceClient(g.Conn).Status(ctx, &regionv1.StatusRequest{})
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
func (c *Client) closeOthers(list []appreport.Gateway) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closeUnlisted(list)
}

// close ends all connections.
func (c *Client) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	c.closeUnlisted(nil)
}

// allow reports whether the circuit breaker lets a request through. Failures of the router's
// own requests stop users' queries too, but not the reverse.
func (c *Client) allow(b *bulkhead) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.own.breaker.Open(c.now()) && b.breaker.Allow(c.now())
}

// recordOutcome tells the circuit breaker the outcome of a request. A success closes all
// breakers.
func (c *Client) recordOutcome(b *bulkhead, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, each := range []*bulkhead{c.own, c.users, c.unlisted} {
		if ok || each == b {
			each.breaker.Record(ok, c.now(), rand.Float64())
		}
	}
}

// RecordAttempt records the latency or the failure of one attempt at a gateway.
func (c *Client) RecordAttempt(address string, took time.Duration, err error) {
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
func (c *Client) hedgeAfter() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.latency.P95()
}

// AllowUnprovenLookup reports whether the rate limit lets one more lookup through, for an app that
// the directory cannot rule out in the region.
func (c *Client) AllowUnprovenLookup(ctx context.Context) bool {
	return c.bulkheadOf(ctx).lookups.Allow()
}

// CachedAnswer returns the region's recent answer to a lookup of an app, if there is one.
func (c *Client) CachedAnswer(app fleet.App) (plan.LookupAnswer, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lookupCache.Get(app, c.now())
}

// CacheAnswer keeps the region's answer to a lookup for CachedAnswer.
func (c *Client) CacheAnswer(app fleet.App, a plan.LookupAnswer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	a.At = c.now()
	c.lookupCache.Put(app, a)
}

// RecoverPanic turns a panic caused by a region's message into an error, so that it affects
// this region only. Call it with defer.
func (c *Client) RecoverPanic(err *error) {
	if p := recover(); p != nil {
		c.log.Error("panic while reading a region's answer", "region", c.name, "panic", p)
		*err = fmt.Errorf("region %s: cannot read its answer: %v", c.name, p)
	}
}
