package cli_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func TestAListOfMachinesThatWasPrintedIsReadBack(t *testing.T) {
	s := newServed(t, "iad")
	w := s.workers["iad"]
	w.says("publish m1 --app web --address 10.0.0.1 --port 80 --image a:1", 0)
	w.says("publish m2 --app web", 0)
	printed := run(t, "", "machine", "list", "-o", "ndjson", "--socket", w.socket).out
	foreign := strings.ReplaceAll(printed, `"worker":"iad-1"`, `"worker":"iad-2"`)
	for _, command := range []string{"reconcile", "publish"} {
		got := run(t, printed+foreign, "machine", command, "-f", "-", "--socket", w.socket)
		if got.code != 0 || !strings.Contains(got.out, "0 changed, 2 unchanged") || !strings.Contains(got.err, "skipping 2 machines of other workers") {
			t.Errorf("%s: %v\n%s", command, got, printed)
		}
	}
	if got := run(t, foreign, "machine", "takeover", "-f", "-", "--socket", w.socket); got.code != 0 {
		t.Errorf("the list of a worker that is gone: %v", got)
	}
}

func TestAListIsPublishedIfOnlyItsHealthMakesItLong(t *testing.T) {
	w := newServed(t, "iad").workers["iad"]
	var list strings.Builder
	for i := range 501 {
		fmt.Fprintf(&list, `{"id":"m%d","app":"web","health":"passing"}`+"\n", i)
	}
	if got := run(t, list.String(), "machine", "publish", "-f", "-", "--socket", w.socket); got.code != 0 {
		t.Error(got)
	}
}

// withholding is a node with one withheld record.
type withholding struct {
	adminpb.UnimplementedAdminServiceServer
}

func (withholding) ListWithheld(_ *adminpb.ListWithheldRequest, s grpc.ServerStreamingServer[adminpb.ListWithheldResponse]) error {
	return s.Send(&adminpb.ListWithheldResponse{Records: []*adminpb.WithheldRecord{{Hash: "aabb"}}})
}

func TestARegionThatIsSilentHidesNoOther(t *testing.T) {
	f := newFleet(t)
	iad := f.Serve(identity.ID{Fleet: "acme", Role: identity.Gateway, Region: "iad", Name: "w1"}, func(s grpc.ServiceRegistrar) {
		regionpb.RegisterRegionServiceServer(s, &fakeRegion{})
		adminpb.RegisterAdminServiceServer(s, withholding{})
	})
	away := covered("fra", false)
	away.State, away.AgeMs = clusterpb.CoverageState_COVERAGE_STATE_STALE, 120_000
	for _, gateways := range [][]string{nil, {fleettest.Nowhere(t)}} {
		router := f.ServeRouter(&fakeRouter{known: []*routerpb.RegionInfo{
			{Region: "fra", Gateways: gateways, Coverage: away},
			{Region: "iad", Gateways: []string{iad}, Coverage: covered("iad", true)},
		}})
		for line, want := range map[string]string{"schema status": "iad", "withheld list": "aabb"} {
			got := run(t, "", append(words(line+" --router "+router), f.as(identity.Operator)...)...)
			if got.code != 4 || !strings.Contains(got.out, want) || !strings.Contains(got.err, "region fra has not answered since ") {
				t.Errorf("%s: %v", line, got)
			}
		}
	}
}
