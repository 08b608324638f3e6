package catalog_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

func TestARouterThatLacksADecisionDoesNotEraseTheSavedOne(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, pattern := range []string{"first.test", "second.test"} {
		r := routertest.StartScripted(t)
		_, stop := r.Catalog(catalog.Config{Routes: true, Dir: dir})
		stream := r.Accept()
		list := &globalv1.RouteDecisions{Decisions: []*globalv1.RouteDecision{{Route: pattern, App: "web", AtUnixMs: 1}}}
		stream.Send(
			&routerv1.WatchResponse{Event: &routerv1.WatchResponse_RouteDecisions{RouteDecisions: list}},
			&routerv1.WatchResponse{Event: &routerv1.WatchResponse_RouteQuery{RouteQuery: &routerv1.RouteQuery{}}},
		)
		if got := stream.Next(); got.GetRouteTable() == nil {
			t.Fatalf("the answer is %v", got)
		}
		stop()
	}
	saved, err := os.ReadFile(filepath.Join(dir, "routes.json"))
	if err != nil || strings.Count(string(saved), ".test") != 2 {
		t.Errorf("%s, %v", saved, err)
	}
}
