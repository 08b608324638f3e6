package catalog_test

import (
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

func TestOnlyAProxyReportsByItselfAndEveryCatalogSaysGoodbye(t *testing.T) {
	for what, cfg := range map[string]catalog.Config{"proxy": {}, "no proxy": {NoCanary: true}, "unlisted": {Unlisted: true}} {
		r := routertest.Start(t)
		c, stop := r.Catalog(cfg)
		routertest.Eventually(t, nil, c.Err)
		routertest.Located(t, c, "web") // the router has read all that came before this request
		if got := r.Report(); (got != nil) != (what == "proxy") || got.GetPermanent() {
			t.Errorf("%s: report %v", what, got)
		}
		stop()
		routertest.Eventually(t, 1, r.Goodbyes)
	}
}

// The router takes the difference to its own clock for that between the hosts.
func TestFactsHaveTheClockOfTheirSending(t *testing.T) {
	r, begin := routertest.Start(t), time.Now()
	c, _ := r.Catalog(catalog.Config{Unlisted: true})
	c.SetReport(catalog.Report{Facts: &clusterv1.Facts{ClockUnixMs: 1}})
	routertest.Eventually(t, true, func() bool { return r.Report().GetFacts().GetClockUnixMs() >= begin.UnixMilli() })
}
