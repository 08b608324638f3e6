package regionclient

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

func testMetrics() Metrics {
	return Metrics{
		Asks:   prometheus.NewCounterVec(prometheus.CounterOpts{Name: "asks"}, []string{"region", "state"}),
		Hedges: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "hedges"}, []string{"region"}),
	}
}

func TestOnlyASilentRegionIsLeftAloneAfterTimeouts(t *testing.T) {
	for answersAfter, wantAllowed := range map[time.Duration]bool{4 * time.Second: true, 5 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			c := newClient(&Client{
				name: "iad", log: slog.New(slog.DiscardHandler), metrics: testMetrics(),
				now:    func() instant.Instant { return instant.Of(time.Now(), time.Since(start)) },
				record: func() appreport.Region { return appreport.Region{Gateways: make([]appreport.Gateway, 1)} },
				dial:   func(string) (*grpc.ClientConn, error) { return nil, nil },
			})
			for range 5 {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				c.ask(ctx, func(context.Context, Gateway) (Answer, error) {
					time.Sleep(answersAfter)
					return Answer{}, status.Error(codes.DeadlineExceeded, "query was ended")
				})
				cancel()
			}
			if got := c.allow(c.users); got != wantAllowed {
				t.Errorf("after timeouts that came in %v of 5s, the region is asked: %v", answersAfter, got)
			}
		})
	}
}
