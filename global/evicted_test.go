package global_test

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

func TestEvictedGatewayIsRefusedUntilItRestarts(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	g1 := w.start("g1")
	w.addRegion(g1, "iad")
	connect := func(name string, boot uint64) *gateway {
		return w.report(g1, "iad", name, &globalv1.ReportHello{Region: "iad", Reporter: name, Boot: boot, Generation: wire.EncodeGeneration(generation)})
	}
	evicted := connect("iad-2", 7)
	evicted.own()
	other := connect("iad-1", 5)
	named := next(other, (*globalv1.ReportResponse).GetToken).GetGateways()
	if len(named) != 1 || named[0].GetNode() != "iad-2" || named[0].GetBoot() != 7 {
		t.Fatalf("the token names %v, want boot 7 of iad-2", named)
	}
	future := &globalv1.GatewayStart{Node: "iad-2", Boot: 99} // has no session, so it is ignored
	other.send(&globalv1.ReportRequest{Part: &globalv1.ReportRequest_Evicted{Evicted: &globalv1.EvictedGateways{Gateways: append(named, future)}}})

	wantRefused := func(what string, g *gateway) {
		t.Helper()
		if err := g.ended(); status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "was evicted") {
			t.Errorf("%s ended with %v", what, err)
		}
	}
	wantRefused("the open session", evicted)
	wantRefused("the same start", connect("iad-2", 7))
	for app, boot := range map[string]uint64{"later": 8, "clock-set-back": 6, "previous-release": 0} {
		g := connect("iad-2", boot)
		g.presence(g.record(app, 1, nowMs()))
		if got := g.accepted(); got != 1 {
			t.Errorf("boot %d: %d records accepted", boot, got)
		}
	}
}
