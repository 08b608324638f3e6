package core_test

import (
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/order"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

func TestTheLaterOrderCountsAlsoAfterAColdStart(t *testing.T) {
	list := func(region string, orders order.Region) []*routerv1.RegionInfo {
		return []*routerv1.RegionInfo{orders.Info(region)}
	}
	drain := func(version int64, on bool) []*routerv1.RegionInfo {
		return list("iad", order.Region{Drain: order.Order{Version: version, On: on}})
	}
	homeOnly := func(version int64, on bool) []*routerv1.RegionInfo {
		return list("ams", order.Region{HomeOnly: order.Order{Version: version, On: on}})
	}
	atHome := []string{"iad/m1"}
	abroad := []string{"ams/m2", "iad/m1"}
	for name, tc := range map[string]struct {
		saved, next []*routerv1.RegionInfo
		want        []string
		reported    int
	}{
		"an ended drain stays ended":        {drain(2, false), drain(1, true), atHome, 1},
		"a drain outlasts an empty disk":    {drain(2, true), drain(0, false), abroad, 1},
		"a new drain takes effect":          {drain(2, false), drain(3, true), abroad, 0},
		"a drain expires":                   {drain(2, true), drain(2, false), atHome, 0},
		"a drain without a version applies": {drain(2, false), []*routerv1.RegionInfo{{Region: "iad", Draining: true}}, abroad, 0},
		"a region stays home-only":          {append(drain(1, true), homeOnly(2, true)...), homeOnly(1, false), atHome, 1},
	} {
		c := withHome("iad")
		c.Regions(tc.saved)
		saved := c.Append(nil, "acme", now)
		c = withHome("iad")
		if _, err := c.Load(saved, "acme", now); err != nil {
			t.Fatal(err)
		}
		c.Regions(tc.next)
		c.feed(in("iad", numbered(1)), in("ams", numbered(2)), in("", announced(true, nil)))
		var report routerv1.EdgeReport
		c.Describe(&report)
		if got := c.ids(); !slices.Equal(got, tc.want) || len(report.GetLaterOrders()) != tc.reported {
			t.Errorf("%s: got %v, and the report has %v; want %v, and %d orders", name, got, report.GetLaterOrders(), tc.want, tc.reported)
		}
	}
}

func TestADrainMarkInTheFileCounts(t *testing.T) {
	c := withHome("iad")
	if _, err := c.Load(core.Seal([]byte("\x01\x03web\x01\x03iad\x00\x01\x00\x00\x00\x00\x00")), "", now); err != nil {
		t.Fatal(err)
	}
	c.feed(in("iad", numbered(1)), in("ams", numbered(2)), in("", announced(true, nil)))
	if got := c.ids(); !slices.Equal(got, []string{"ams/m2", "iad/m1"}) {
		t.Errorf("got %v", got)
	}
}
