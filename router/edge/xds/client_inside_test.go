package xds

import (
	"testing"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// recorder is a stream that keeps its responses.
type recorder struct {
	stream
	sent []*discoveryv3.DiscoveryResponse
}

func (r *recorder) Send(resp *discoveryv3.DiscoveryResponse) error {
	r.sent = append(r.sent, resp)
	return nil
}

// The catalog becomes complete between two steps of run. Envoy would delete a cluster that the list lacks.
func TestTheFirstListHasTheAppThatCompletedIt(t *testing.T) {
	router := routertest.Start(t)
	router.Silence("ams")
	router.Set("web", routertest.Healthy("iad", "a", "10.0.0.1"))
	cat, _ := router.Catalog(catalog.Config{AllApps: true})
	routertest.Located(t, cat, "web")
	server := &Server{cfg: Config{Apps: backend.Apps{catalog.AllApps}, Catalog: cat}, metrics: newMetrics(nil)}
	proxy := &recorder{}
	c := &client{server: server, stream: proxy, subscriptions: map[string]*subscription{}}
	if err := c.handle(&discoveryv3.DiscoveryRequest{TypeUrl: clusterType, VersionInfo: "17"}); err != nil {
		t.Fatal(err)
	}
	cursor := c.markChanges(0)

	router.Set("old", routertest.Healthy("ams", "a", "10.0.1.1"))
	router.Silence("")
	routertest.Eventually(t, nil, func() error { return backend.Ready(cat, true, catalog.AllApps) })

	if err := c.respond(cursor); err != nil {
		t.Fatal(err)
	}
	if len(proxy.sent) != 1 || len(proxy.sent[0].GetResources()) != 2 {
		t.Errorf("want one list with the clusters old and web, got %v", proxy.sent)
	}
}
