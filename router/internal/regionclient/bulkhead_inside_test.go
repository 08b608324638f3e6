package regionclient

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/ownquery"
)

// twoGateways returns the client of a region whose gateways answer pings for some time.
func twoGateways(pingsFor time.Duration) *Client {
	start := time.Now()
	gateways := []appreport.Gateway{{Node: "a", Address: "a"}, {Node: "b", Address: "b"}}
	c := newClient(&Client{
		name: "iad", log: slog.New(slog.DiscardHandler), metrics: testMetrics(),
		now:    func() instant.Instant { return instant.Of(time.Now(), time.Since(start)) },
		record: func() appreport.Region { return appreport.Region{Gateways: gateways} },
		dial:   func(string) (*grpc.ClientConn, error) { return nil, nil },
	})
	c.ping = func(context.Context, Gateway, time.Duration) bool { return time.Since(start) < pingsFor }
	return c
}

// askSlowly makes a request with a deadline of 5 s, which ends with code after some time. It returns
// the region's coverage, and how many gateways were asked.
func askSlowly(ctx context.Context, c *Client, takes time.Duration, code codes.Code) (coverage.State, int32) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	var asked atomic.Int32
	a := c.ask(ctx, func(ctx context.Context, _ Gateway) (Answer, error) {
		asked.Add(1)
		select {
		case <-time.After(takes):
			return Answer{Part: coverage.Part{State: coverage.Live}}, status.Error(code, "ended")
		case <-ctx.Done():
			return Answer{}, ctx.Err()
		}
	})
	return a.Part.State, asked.Load()
}

func TestUsersNeitherFillNorTripTheLimitsOfLookups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := twoGateways(time.Hour)
		expect := func(ctx context.Context, want coverage.State) {
			t.Helper()
			synctest.Wait()
			if got, _ := askSlowly(ctx, c, 0, codes.OK); got != want {
				t.Errorf("got %v, want %v", got, want)
			}
		}
		for range maxAsks {
			go askSlowly(t.Context(), c, time.Hour, codes.OK)
		}
		expect(t.Context(), coverage.Refused)
		expect(ownquery.Mark(t.Context()), coverage.Live)
		time.Sleep(5 * time.Second)
		expect(t.Context(), coverage.Unreachable)
		expect(ownquery.Mark(t.Context()), coverage.Live)
		expect(t.Context(), coverage.Live) // the region has answered, so users may ask again
	})
}

func TestSlowStatementRunsOnceAndSaysNothingAboutItsGateway(t *testing.T) {
	for _, code := range []codes.Code{codes.OK, codes.ResourceExhausted, codes.DeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			c := twoGateways(time.Hour)
			usual := c.hedgeAfter()
			for range 10 {
				if _, asked := askSlowly(t.Context(), c, 4*time.Second, code); asked != 1 {
					t.Fatalf("%v: it ran at %d gateways", code, asked)
				}
			}
			if c.hedgeAfter() != usual || len(c.failed) > 0 {
				t.Errorf("%v: lookups are hedged after %v, and avoid %v", code, c.hedgeAfter(), c.failed)
			}
		})
	}
}

func TestLateLookupsAndQueriesAtASilentGatewayAreHedged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if _, asked := askSlowly(ownquery.Mark(t.Context()), twoGateways(time.Hour), time.Second, codes.OK); asked != 2 {
			t.Errorf("a lookup asked %d gateways", asked)
		}
		if _, asked := askSlowly(t.Context(), twoGateways(time.Second), 4*time.Second, codes.OK); asked != 2 {
			t.Errorf("a query asked %d gateways", asked)
		}
	})
}

func TestUnlistedNamesNeitherFillNorTripTheLimitsOfOthers(t *testing.T) {
	for _, other := range []func(context.Context) context.Context{ownquery.Mark, context.WithoutCancel} {
		for _, after := range []time.Duration{0, 5 * time.Second} { // their slots are full, or their breaker is open
			synctest.Test(t, func(t *testing.T) {
				c := twoGateways(time.Hour)
				unlisted := Unlisted(ownquery.Mark(t.Context()))
				for range maxAsks {
					go askSlowly(unlisted, c, time.Hour, codes.OK)
				}
				time.Sleep(after)
				synctest.Wait()
				for c.AllowUnprovenLookup(unlisted) {
				}
				if a := c.ask(unlisted, nil); !a.Skipped {
					t.Errorf("after %v, another unlisted name: %v", after, a.Part)
				}
				if got, _ := askSlowly(other(t.Context()), c, 0, codes.OK); got != coverage.Live || !c.AllowUnprovenLookup(t.Context()) {
					t.Errorf("after %v, another request is %v, or has no token", after, got)
				}
			})
		}
	}
}
