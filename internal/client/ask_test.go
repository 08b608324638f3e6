package client_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// regionsRouter lists one region, or fails.
type regionsRouter struct {
	routerpb.UnimplementedRouterServiceServer
	region string
	err    error
}

func (r regionsRouter) ListRegions(context.Context, *routerpb.ListRegionsRequest) (*routerpb.ListRegionsResponse, error) {
	return &routerpb.ListRegionsResponse{Regions: []*routerpb.RegionInfo{{Region: r.region}}}, r.err
}

func TestAskRouterSkipsOnlyRoutersThatDoNotAnswer(t *testing.T) {
	f := fleettest.New(t)
	good, down := f.ServeRouter(regionsRouter{region: "iad"}), fleettest.Nowhere(t)
	foreign := fleettest.New(t).ServeRouter(regionsRouter{region: "foreign"})
	failing := f.ServeRouter(regionsRouter{err: status.Error(codes.InvalidArgument, "bad question")})
	node := f.ServeRegion(regionpb.UnimplementedRegionServiceServer{})
	for _, c := range []struct {
		routers []string
		code    int
		says    string
	}{
		{[]string{down, foreign, good}, exit.Complete, "iad"},
		{[]string{down}, exit.Unanswered, down + ": connect: connection refused"},
		{[]string{down, foreign}, exit.Denied, foreign},
		{[]string{failing, good}, exit.Failed, "r1 (" + failing + "): bad question"},
		{[]string{node, good}, exit.Usage, "is a region, but this command needs a router"},
	} {
		regions, err := f.Client(identity.Client, client.Settings{Router: c.routers}).Regions(t.Context())
		if exit.Code(err) != c.code || !strings.Contains(fmt.Sprint(regions, err), c.says) {
			t.Errorf("%v: %v, %v (exit %d), want exit %d and %q", c.routers, regions, err, exit.Code(err), c.code, c.says)
		}
	}
}

func TestAllKeepsTheOrderAndTheLimitAndGoesOnAfterAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, failed := time.Now(), errors.New("failed")
		ends, errs := client.AllAtMost(2, []time.Duration{3, 1, 1}, func(takes time.Duration) (time.Duration, error) {
			time.Sleep(takes)
			if time.Since(start) == 1 {
				return 1, failed
			}
			return time.Since(start), nil
		})
		if !slices.Equal(ends, []time.Duration{3, 1, 2}) || !slices.Equal(errs, []error{nil, failed, nil}) {
			t.Errorf("the calls ended at %v with %v", ends, errs)
		}
	})
}

func TestEachCallReadsTheCertificateAgain(t *testing.T) {
	f := fleettest.New(t)
	id := identity.ID{Role: identity.Client, Name: "me"}
	files, renewed := certtest.New(t, fleettest.Name).Files(id), f.Files(id)
	c, err := client.New(client.Config{Settings: client.Settings{
		Router: []string{f.ServeRouter(regionsRouter{})}, Cert: files.Cert, Key: files.Key, CA: files.CA,
	}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Regions(t.Context()); exit.Code(err) != exit.Denied {
		t.Fatalf("with a certificate of another authority: %v", err)
	}
	err = errors.Join(os.Rename(renewed.Cert, files.Cert), os.Rename(renewed.Key, files.Key), os.Rename(renewed.CA, files.CA))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Regions(t.Context()); err != nil {
		t.Errorf("with new files: %v", err)
	}
}
