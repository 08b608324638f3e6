package requestcount_test

import (
	"fmt"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func add(t requestcount.Table, app, region, release string, requests, errors uint64) {
	t.AddProto([]*routerv1.RequestCount{{App: app, Region: region, Release: release, Requests: requests, Errors: errors}})
}

func TestTenThousandReleasesKeepTheirSumAndTheWorstName(t *testing.T) {
	sums := requestcount.Table{}
	for i := range 10_000 {
		add(sums, "shop", "iad", fmt.Sprint("v", i), 2, 0)
	}
	add(sums, "shop", "iad", "bad", 1, 1)
	var got []string
	for _, c := range requestcount.Proto(sums.Apps()) {
		got = append(got, fmt.Sprint(c.GetRelease(), ":", c.GetRequests()))
	}
	if diff := cmp.Diff([]string{"bad:1", ":19994", "v0:2", "v1:2", "v10:2"}, got); diff != "" {
		t.Error(diff)
	}
}

func TestTheAppsOfOneRegionDisplaceNoOthers(t *testing.T) {
	sums := requestcount.Table{}
	for i := range 5000 {
		add(sums, fmt.Sprint("app-", i), "ams", "v1", 10, 10)
	}
	add(sums, "shop", "iad", "v1", 1, 0)
	apps := sums.Apps()
	if len(apps) != requestcount.MaxApps+2 || apps[0].App != "" || apps[0].Requests != 49_000 {
		t.Fatalf("%d apps, and the first is %+v", len(apps), apps[0])
	}
	sent := requestcount.ProtoWithin(apps, 1000)
	if size := proto.Size(&routerv1.RequestCounts{Counts: sent}); size > 1000 || sent[len(sent)-1].GetApp() != "shop" {
		t.Errorf("%d bytes: %v", size, sent)
	}
}

func FuzzAddProto(f *testing.F) {
	f.Add("shop", "iad", "v1\x1b[2J", uint64(3), uint64(9), uint64(7), uint64(8))
	f.Add("--all; x", "iad", "", uint64(1), uint64(0), uint64(0), uint64(0))
	f.Add("shop", "iad", string(make([]byte, 1000)), ^uint64(0), ^uint64(0), ^uint64(0), uint64(0))
	f.Add("shop", "iad", "v1", uint64(10), uint64(10), uint64(10), uint64(0))
	f.Fuzz(func(t *testing.T, app, region, release string, requests, errors, recent, recentErrors uint64) {
		c := &routerv1.RequestCount{App: app, Region: region, Release: release, Requests: requests, Errors: errors, RecentRequests: recent, RecentErrors: recentErrors}
		sums := requestcount.Table{}
		sums.AddProto([]*routerv1.RequestCount{c, c})
		for _, a := range sums.Apps() {
			name := a.Releases[0].Name
			if a.Errors > a.Requests || a.Recent.Requests > a.Requests || a.Recent.Errors > a.Errors || a.Requests > 1<<41 {
				t.Errorf("the counts are %+v", a)
			}
			if a.App == "--all; x" || len(name) > trait.MaxRelease || !utf8.ValidString(name) {
				t.Errorf("the names are %q and %q", a.App, name)
			}
		}
	})
}
