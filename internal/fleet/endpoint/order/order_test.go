package order_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/order"
)

func TestEachKindOfOrderMergesByItsOwnVersion(t *testing.T) {
	a := order.Region{Drain: order.Order{Version: 4}, HomeOnly: order.Order{Version: 1}}
	b := order.Region{Drain: order.Order{Version: 3, On: true}, HomeOnly: order.Order{Version: 2, On: true}}
	want := order.Region{Drain: a.Drain, HomeOnly: b.HomeOnly}
	for _, got := range []order.Region{a.Merge(b), b.Merge(a), order.Of(want.Info("iad"))} {
		if got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestOnlyALaterAndOppositeOrderOverrules(t *testing.T) {
	drain := order.Order{Version: 2, On: true}
	for other, want := range map[order.Order]bool{{Version: 1}: true, {Version: 1, On: true}: false, {Version: 2}: false, {Version: 3}: false} {
		if got := drain.Overrules(other); got != want {
			t.Errorf("%+v: got %v", other, got)
		}
	}
}
