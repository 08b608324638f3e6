package xds_test

import (
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/envoyroute"
	"github.com/firebreak-dev/firebreak/router/edge/xds"
)

// poolCluster returns the cluster that Envoy gets for a route.
func poolCluster(t *testing.T, protocol string, proxy backend.Proxy) *clusterv3.Cluster {
	r := routertest.Start(t)
	r.Set("web", routed(protocol))
	f := &fixture{t: t}
	f.catalog, _ = r.Catalog(catalog.Config{Home: "iad", AllApps: true, Routes: true})
	c := serve(f, xds.Config{Proxy: proxy}).connect("envoy")
	c.ask(clusters)
	c.ask(routes, envoyroute.PublicInner)
	for {
		resp, err := c.stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		for _, packed := range resp.GetResources() {
			cluster := &clusterv3.Cluster{}
			if packed.UnmarshalTo(cluster) == nil && cluster.GetName() == "web+a.test/http/"+protocol {
				return cluster
			}
		}
		url := resp.GetTypeUrl()
		c.nonce[url] = resp.GetNonce()
		c.ask(url, c.names[url]...)
	}
}

func TestTheProtocolDecidesHowLongEnvoyUsesAConnection(t *testing.T) {
	type limits struct {
		Connect, Age time.Duration
		Requests     uint32
		AsksToClose  bool
	}
	for _, c := range []struct {
		protocol string
		reuses   bool
		want     limits
	}{
		{"http", false, limits{Connect: time.Second, Age: 5 * time.Second, Requests: 1, AsksToClose: true}},
		{"h2c", false, limits{Connect: time.Second, Age: 5 * time.Second}},
		{"https", false, limits{Connect: 10 * time.Second, Age: 5 * time.Second}},
		{"http", true, limits{Connect: time.Second}},
		{"https", true, limits{Connect: 10 * time.Second}},
	} {
		cluster := poolCluster(t, c.protocol, backend.Proxy{Kind: "envoy", ReuseConnections: c.reuses})
		options := httpOptions(cluster)
		got := limits{
			Connect:     cluster.GetConnectTimeout().AsDuration(),
			Age:         options.GetCommonHttpProtocolOptions().GetMaxConnectionDuration().AsDuration(),
			Requests:    options.GetCommonHttpProtocolOptions().GetMaxRequestsPerConnection().GetValue(),
			AsksToClose: len(options.GetHttpFilters()) > 0,
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s, reuse_connections = %t (-want +got):\n%s", c.protocol, c.reuses, diff)
		}
		if cluster.GetUpstreamConnectionOptions().GetTcpKeepalive() == nil {
			t.Errorf("%s, reuse_connections = %t: no TCP keep-alive", c.protocol, c.reuses)
		}
	}
}
