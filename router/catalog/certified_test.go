package catalog_test

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/region"
)

func TestTheFleetIgnoresAHomeThatTheCertificateContradicts(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	global, _ := f.Global("g1")
	node := f.Node("iad", "w1", func(c *region.Config) { c.Globals = []string{global.GRPC} })
	router, _ := f.Router("r1", global.GRPC)
	source, err := identity.Load(f.CA.EdgeFiles("e1", identity.Home{Certified: true, Region: "ams"}))
	must(t, err)
	dial := func(address string) *grpc.ClientConn {
		conn, err := rpc.Dial(address, source, func(identity.ID) error { return nil })
		must(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		return conn
	}

	questions, err := regionv1.NewRegionServiceClient(dial(node.GRPC)).AnswerQuestions(t.Context())
	must(t, err)
	_ = questions.Send(&regionv1.AnswerQuestionsRequest{}) // a node that admits the edge ends the stream with another code
	if _, err := questions.Recv(); status.Code(err) != codes.PermissionDenied {
		t.Errorf("the node says: %v", err)
	}

	watch, err := routerv1.NewRouterServiceClient(dial(router)).Watch(t.Context())
	must(t, err)
	must(t, watch.Send(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Hello{Hello: &routerv1.WatchHello{Home: "iad", Check: &routerv1.CheckState{Checks: true}}}}))
	must(t, watch.Send(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Report{Report: &routerv1.EdgeReport{Place: &routerv1.Place{Home: "iad"}}}}))
	operator := f.RouterClient(router)
	var reports []*routerv1.EdgeReport
	fleettest.Eventually(t, "the router has the report", func() bool {
		got, _ := operator.Status(t.Context(), &routerv1.StatusRequest{})
		reports = got.GetEdgeReports()
		return len(reports) > 0
	})
	isAboutHome := func(text string) bool { return strings.Contains(text, "is for the home ams") }
	if r := reports[0]; r.GetPlace().GetHome() != "" || !slices.ContainsFunc(r.GetAlarms(), isAboutHome) {
		t.Errorf("the report is %v", r)
	}
	got, err := operator.ListCanaries(t.Context(), &routerv1.ListCanariesRequest{})
	if all := got.GetCanaries(); err != nil || len(all) != 1 || all[0].GetHome() != "" {
		t.Errorf("the canaries are %v, %v", all, err)
	}
}
