package cli_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab/fleettest"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// brokenOff is a node that has written all machines but does not answer the
// request.
type brokenOff struct{ fakeRegion }

func (r *brokenOff) PublishStream(grpc.ClientStreamingServer[regionpb.PublishStreamRequest, regionpb.PublishStreamResponse]) error {
	return status.Error(codes.Unavailable, "it stops")
}

func TestAListThatBreaksOffSaysHowMuchIsWritten(t *testing.T) {
	f := newFleet(t)
	r := &brokenOff{}
	var all strings.Builder
	for i := range 1001 {
		fmt.Fprintf(&all, `{"id":"m%d","app":"web"}`+"\n", i)
		if i < 400 {
			r.listed = append(r.listed, &regionpb.Machine{Id: fmt.Sprint("m", i), Worker: "w1"})
		}
	}
	got := run(t, all.String(), words("machine publish -f - --node "+f.ServeRegion(r), f.as(identity.Operator)...)...)
	if got.code != 4 || !strings.Contains(got.err, "the node has 400 of the 1001 machines by now: run this again") {
		t.Error(got)
	}
}

func TestAListOfMachinesThatWasPrintedIsReadBack(t *testing.T) {
	s := newServed(t, "iad")
	w := s.workers["iad"]
	w.says("publish m1 --app web --address 10.0.0.1 --port 80 --image a:1", 0)
	w.says("publish m2 --app web", 0)
	printed := run(t, "", "machine", "list", "-o", "ndjson", "--socket", w.socket).out
	foreign := strings.ReplaceAll(printed, `"worker":"iad-1"`, `"worker":"iad-2"`)
	for _, command := range []string{"reconcile", "publish"} {
		got := run(t, printed+foreign, "machine", command, "-f", "-", "--socket", w.socket)
		if got.code != 0 || !strings.Contains(got.out, "0 changed, 2 unchanged") || !strings.Contains(got.err, "2 machines of other workers are left out") {
			t.Errorf("%s: %v\n%s", command, got, printed)
		}
	}
	if got := run(t, foreign, "machine", "takeover", "-f", "-", "--socket", w.socket); got.code != 0 {
		t.Errorf("the list of a worker that is gone: %v", got)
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
			if got.code != 4 || !strings.Contains(got.out, want) || !strings.Contains(got.err, "region fra is silent since ") {
				t.Errorf("%s: %v", line, got)
			}
		}
	}
}
