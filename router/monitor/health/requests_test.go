package health_test

import (
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

type counts = []*routerv1.RequestCount

// counted returns steady traffic to a release in iad, given the counts of ten seconds.
func counted(app, release string, errors, requests uint64) *routerv1.RequestCount {
	return &routerv1.RequestCount{
		App: app, Region: "iad", Release: release, Requests: 6 * requests, Errors: 6 * errors, RecentRequests: requests, RecentErrors: errors,
	}
}

func foreign(c *routerv1.RequestCount) *routerv1.RequestCount {
	c.Foreign = true
	return c
}

func TestARegionsOwnEdgesJudgeItsApps(t *testing.T) {
	const fails = "Requests fail: shop (release v2) in iad"
	for name, c := range map[string]struct {
		counts counts
		want   string
		sent   uint64
	}{
		"another edge hides nothing":  {counts{counted("shop", "v2", 10, 10), foreign(counted("shop", "v2", 0, 1e9))}, fails, 10},
		"another edge raises nothing": {counts{counted("shop", "v2", 0, 10), foreign(counted("shop", "v2", 1e9, 1e9))}, "", 10},
		"both are one warning":        {counts{counted("shop", "v2", 5, 5), foreign(counted("shop", "v2", 9, 9))}, fails, 5},
		"a region without edges":      {counts{foreign(counted("shop", "v2", 9, 9))}, fails, 9},
		"two apps":                    {counts{counted("shop", "v2", 9, 9), counted("pay", "", 9, 9)}, "Requests fail: pay in iad; " + fails, 18},
		"the sum of further apps":     {counts{counted("", "", 9, 9)}, "", 9},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRouter(t, "r1")
			r.inIAD(func(*regionv1.StatusResponse) {})
			r.counts = c.counts
			r.warns(0, c.want)
			if got := overview.Summarize(r.round(), "").Regions[0].Requests; got.Sent != c.sent {
				t.Errorf("iad has %+v, want %d requests", got, c.sent)
			}
		})
	}
}

func TestFailedRequestsAtAnyRouterLeadTheWarningsAndOutlastARestart(t *testing.T) {
	const both = "Requests fail: pay (release v2) in iad; Short of healthy machines: shop in iad"
	r := newRouter(t, "r1")
	r.peer = newRouter(t, "r2")
	r.start(health.Target{Role: alarm.RoleRouter, Address: "r2:1"})
	r.inIAD(shortOfShop)
	r.counts = counts{counted("pay", "v1", 0, 30)}
	r.peer.counts = counts{counted("pay", "v2", 10, 10)}
	r.warns(0, both)
	const want = `In the last minute, 60 of 240 requests to app "pay" in iad failed. Release v2 failed 60 of 60, and the others 0 of 180.`
	if got := r.round().Warnings[0].Text; got != want {
		t.Errorf("the warning says %q", got)
	}

	r.counts = nil
	r.peer.counts = nil
	r.restart()
	r.warns(time.Second, both)
	r.counts = counts{counted("pay", "v1", 0, 40)}
	r.warns(time.Second, "Short of healthy machines: shop in iad")
}
