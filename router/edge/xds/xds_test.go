package xds_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	upstreamv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
	"github.com/firebreak-dev/firebreak/router/edge/xds"
)

const (
	clusters  = "type.googleapis.com/envoy.config.cluster.v3.Cluster"
	endpoints = "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment"
	listeners = "type.googleapis.com/envoy.config.listener.v3.Listener"
)

var healthy = routertest.Healthy

type fixture struct {
	t       *testing.T
	catalog *catalog.Client
	server  *xds.Server
	conn    *grpc.ClientConn
	ads     discoveryv3.AggregatedDiscoveryServiceClient
	onCount func(app string, at netip.AddrPort, requests, errors uint64) // replaces the catalog's Count; may be nil

	mu  sync.Mutex
	log bytes.Buffer
}

func (f *fixture) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.log.Write(p)
}

// start starts a server of all apps, once the catalog has some.
func start(t *testing.T, r *routertest.Router, partial bool, known ...string) *fixture {
	f := &fixture{t: t}
	f.catalog, _ = r.Catalog(catalog.Config{Locality: "near", AllApps: true})
	for _, app := range known {
		routertest.Located(t, f.catalog, app)
	}
	return serve(f, xds.Config{Apps: []string{"*"}, Partial: partial})
}

func serve(f *fixture, cfg xds.Config) *fixture {
	t := f.t
	cfg.Listen, cfg.Catalog, cfg.Logger = "127.0.0.1:0", f.catalog, slog.New(slog.NewTextHandler(f, nil))
	var err error
	if f.server, err = xds.Open(cfg); err != nil {
		t.Fatal(err)
	}
	if f.onCount != nil {
		f.server.OnCount(f.onCount)
	}
	routertest.Run(t, f.server.Run)
	f.dial(f.server.Addr())
	if cfg.ListenersFile != "" {
		f.dial("unix:" + proxyconfig.EnvoySocket(cfg.ListenersFile))
	}
	return f
}

// dial makes the next clients call an address.
func (f *fixture) dial(target string) {
	conn, err := grpc.NewClient(target, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { conn.Close() })
	f.conn = conn
	f.ads = discoveryv3.NewAggregatedDiscoveryServiceClient(conn)
}

type client struct {
	t      *testing.T
	stream discoveryv3.AggregatedDiscoveryService_StreamAggregatedResourcesClient
	agent  string
	names  map[string][]string
	nonce  map[string]string
}

func (f *fixture) connect(agent string) *client {
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	f.t.Cleanup(cancel)
	stream, err := f.ads.StreamAggregatedResources(ctx)
	if err != nil {
		f.t.Fatal(err)
	}
	return &client{f.t, stream, agent, map[string][]string{}, map[string]string{}}
}

func (c *client) send(req *discoveryv3.DiscoveryRequest) {
	c.t.Helper()
	req.Node, req.ResourceNames, req.ResponseNonce = &corev3.Node{Id: "proxy-7", UserAgentName: c.agent}, c.names[req.TypeUrl], c.nonce[req.TypeUrl]
	if err := c.stream.Send(req); err != nil {
		c.t.Fatal(err)
	}
}

// ask subscribes to resources; it also acknowledges the last response.
func (c *client) ask(url string, names ...string) {
	c.names[url] = names
	c.send(&discoveryv3.DiscoveryRequest{TypeUrl: url})
}

func (c *client) refuse(url, reason string) {
	c.send(&discoveryv3.DiscoveryRequest{TypeUrl: url, ErrorDetail: status.New(codes.InvalidArgument, reason).Proto()})
}

// next returns the next response as text. Every resource must pass Envoy's validation.
func (c *client) next() (url, text string) {
	c.t.Helper()
	resp, err := c.stream.Recv()
	if err != nil {
		c.t.Fatal(err)
	}
	c.nonce[resp.GetTypeUrl()] = resp.GetNonce()
	var out []string
	for _, packed := range resp.GetResources() {
		m, err := packed.UnmarshalNew()
		if err == nil {
			err = m.(interface{ ValidateAll() error }).ValidateAll()
		}
		if err != nil {
			c.t.Fatal(err)
		}
		switch m := m.(type) {
		case *listenerv3.Listener:
			out = append(out, m.GetName())
		case *routev3.RouteConfiguration:
			out = append(out, describeRoutes(m))
		case *clusterv3.Cluster:
			if m.GetTransportSocket() != nil {
				out = append(out, m.GetName()+"(tls)")
				continue
			}
			if httpOptions(m).GetExplicitHttpConfig().GetHttp2ProtocolOptions() != nil {
				out = append(out, m.GetName()+"(h2)")
				continue
			}
			out = append(out, m.GetName())
		case *endpointv3.ClusterLoadAssignment:
			out = append(out, describe(m))
		}
	}
	return resp.GetTypeUrl(), strings.Join(out, "; ")
}

// httpOptions returns empty options for a cluster that has none.
func httpOptions(c *clusterv3.Cluster) *upstreamv3.HttpProtocolOptions {
	options := &upstreamv3.HttpProtocolOptions{}
	for _, packed := range c.GetTypedExtensionProtocolOptions() {
		_ = packed.UnmarshalTo(options) // the server sends no other type
	}
	return options
}

func describe(m *endpointv3.ClusterLoadAssignment) string {
	text := m.GetClusterName() + ":"
	for _, group := range m.GetEndpoints() {
		text += fmt.Sprintf(" %d/%s", group.GetPriority(), group.GetLocality().GetRegion())
		if zone := group.GetLocality().GetSubZone(); zone != "" {
			text += fmt.Sprintf("/%s*%d", zone, group.GetLoadBalancingWeight().GetValue())
		}
		for _, e := range group.GetLbEndpoints() {
			at := e.GetEndpoint().GetAddress().GetSocketAddress()
			text += fmt.Sprintf(" %s:%d", at.GetAddress(), at.GetPortValue())
			if weight := e.GetLoadBalancingWeight(); weight != nil {
				text += fmt.Sprint("*", weight.GetValue())
			}
		}
	}
	return text
}

// expect checks the next response, and does not reply.
func (c *client) expect(url, want string) {
	c.t.Helper()
	if gotURL, got := c.next(); gotURL != url || got != want {
		c.t.Fatalf("got  %s %q\nwant %s %q", gotURL, got, url, want)
	}
}

// take checks the next response and acknowledges it.
func (c *client) take(url, want string) {
	c.t.Helper()
	c.expect(url, want)
	c.ask(url, c.names[url]...)
}

// await acknowledges responses until one has a resource, or none if want is empty. The timing
// decides which other resources come with it.
func (c *client) await(url, want string) {
	c.t.Helper()
	for gotURL, got := "", ""; gotURL != url || !slices.Contains(strings.Split(got, "; "), want); {
		gotURL, got = c.next()
		c.ask(gotURL, c.names[gotURL]...)
	}
}

// nothingWaits checks that the server has nothing to send: the reply to a new request is next.
func (c *client) nothingWaits() {
	c.t.Helper()
	name := fmt.Sprint("probe-", c.nonce[listeners], "x")
	c.ask(listeners, name)
	c.take(listeners, name)
}

func TestRanksArePrioritiesAndRegionsAreLocalities(t *testing.T) {
	r := routertest.Start(t)
	r.Set("web", healthy("iad", "a", "10.0.0.1"), healthy("iad", "b", "10.0.0.2", routertest.Failing), healthy("ams", "c", "10.0.0.3"),
		healthy("iad", "d", "10.0.0.4", routertest.Suspect), healthy("iad", "e", "not an address"), healthy("iad", "f", "10.0.0.6", routertest.Starting),
		healthy("iad", "g", "10.0.0.7", routertest.Serving(&regionv1.Service{Name: "http", Port: 70000})))
	r.Set("sick", healthy("iad", "a", "10.0.1.1", routertest.Failing))
	f := start(t, r, false, "web", "sick")
	envoy, library := f.connect("envoy"), f.connect("gRPC Go")
	envoy.ask(endpoints, "web", "sick")
	envoy.take(endpoints, "sick: 0/iad 10.0.1.1:80; web: 0/iad 10.0.0.1:80 1/ams 10.0.0.3:80 2/iad 10.0.0.4:80")
	library.ask(endpoints, "web", "sick")
	library.take(endpoints, "sick: 0/iad 10.0.1.1:80; web: 0/iad 10.0.0.1:80 1/ams 10.0.0.3:80 2/iad 10.0.0.4:80")
}

func TestAMachineOfAnExpiredHostIsOnlyALastResort(t *testing.T) {
	expired := healthy("iad", "a", "10.0.0.1", routertest.Suspect, func(m *regionv1.Machine) { m.Expired = true })
	r := routertest.Start(t)
	r.Set("web", expired, healthy("iad", "b", "10.0.0.2"))
	c := start(t, r, false, "web").connect("envoy")
	c.ask(endpoints, "web")
	c.take(endpoints, "web: 0/iad 10.0.0.2:80")
	r.Set("web", expired)
	c.await(endpoints, "web: 0/iad 10.0.0.1:80")
}

func TestEachPlainServiceIsACluster(t *testing.T) {
	r := routertest.Start(t)
	r.Set("web", healthy("iad", "a", "10.0.0.1", routertest.Serving(
		&regionv1.Service{Name: "http", Port: 80}, &regionv1.Service{Name: "grpc", Port: 81}, &regionv1.Service{Name: "admin", Port: 82},
		&regionv1.Service{Name: "a b\n", Port: 83}, &regionv1.Service{Name: "dns", Port: 53, Protocol: "udp"})))
	f := start(t, r, false, "web")
	envoy, library := f.connect("envoy"), f.connect("gRPC C-core linux")
	envoy.ask(clusters)
	envoy.take(clusters, "web; web/admin; web/grpc(h2)")
	envoy.ask(endpoints, "web", "web/admin", "No App", "*")
	envoy.take(endpoints, "web: 0/iad 10.0.0.1:80; web/admin: 0/iad 10.0.0.1:82")
	library.ask(listeners, "web")
	library.take(listeners, "web")
	library.ask(clusters, "web")
	library.take(clusters, "web")
	library.ask(endpoints, "web")
	library.take(endpoints, "web: 0/iad 10.0.0.1:81")
}

func TestAPortInANameIsIgnored(t *testing.T) {
	r := routertest.Start(t)
	r.Set("rpc", healthy("iad", "a", "10.0.0.1"))
	c := start(t, r, false, "rpc").connect("gRPC Go")
	c.ask(endpoints, "rpc:8080", "rpc:8080/http", "rpc:port")
	c.take(endpoints, "rpc:8080: 0/iad 10.0.0.1:80; rpc:8080/http: 0/iad 10.0.0.1:80")
}

func TestClustersCarryTheLimits(t *testing.T) {
	cat, _ := routertest.Start(t).Catalog(catalog.Config{})
	for limits, want := range map[xds.Limits][4]uint32{{}: {100_000, 100_000, 100_000, 100_000}, {Connections: 5, Requests: 7}: {5, 7, 7, 7}} {
		f := serve(&fixture{t: t, catalog: cat}, xds.Config{Limits: limits})
		for _, agent := range []string{"envoy", "gRPC Go"} {
			c, cluster := f.connect(agent), &clusterv3.Cluster{}
			c.ask(clusters, "web")
			resp, err := c.stream.Recv()
			if err != nil || resp.GetResources()[0].UnmarshalTo(cluster) != nil {
				t.Fatal(resp, err)
			}
			b := cluster.GetCircuitBreakers().GetThresholds()[0]
			got := [4]uint32{b.GetMaxConnections().GetValue(), b.GetMaxRequests().GetValue(), b.GetMaxPendingRequests().GetValue(), b.GetMaxRetries().GetValue()}
			if got != want {
				t.Errorf("%s with %+v: connections, requests, pending requests and retries are %v, want %v", agent, limits, got, want)
			}
		}
	}
}

func TestOneMachineTakesNoClusterAway(t *testing.T) {
	r := routertest.Start(t)
	calls := routertest.Serving(&regionv1.Service{Name: "rpc", Port: 81, Protocol: "h2c"})
	var many []*regionv1.Service
	for i := range 40 {
		many = append(many, &regionv1.Service{Name: fmt.Sprint("a", i), Port: 90})
	}
	r.Set("web", healthy("iad", "a", "10.0.0.1", calls, routertest.Failing), healthy("iad", "b", "10.0.0.2", calls, routertest.Failing),
		healthy("iad", "odd", "10.0.0.3", routertest.Serving(append(many, &regionv1.Service{Name: "rpc", Port: 81})...)))
	c := start(t, r, false, "web").connect("envoy")
	c.ask(clusters)
	if _, got := c.next(); !strings.Contains(got, "web/rpc(h2)") || strings.Count(got, "web/") != 16 {
		t.Error(got)
	}
}

func TestAChangeSendsOnlyItsAppAndASlowClientGetsTheLatestState(t *testing.T) {
	r := routertest.Start(t)
	r.Set("web", healthy("iad", "a", "10.0.0.1"))
	r.Set("api", healthy("iad", "a", "10.0.1.1"))
	f := start(t, r, false, "web", "api")
	c := f.connect("envoy")
	c.ask(clusters)
	c.take(clusters, "api; web")
	c.ask(endpoints, "api", "web")
	c.expect(endpoints, "api: 0/iad 10.0.1.1:80; web: 0/iad 10.0.0.1:80")
	for i := 2; i <= 5; i++ {
		address := fmt.Sprint("10.0.0.", i)
		r.Set("web", healthy("iad", "a", address))
		routertest.Eventually(t, address, func() string { v, _ := f.catalog.Lookup("web"); return v.Endpoints[0].Addresses[0] })
	}
	c.nothingWaits()
	c.ask(endpoints, "web", "api")
	c.take(endpoints, "web: 0/iad 10.0.0.5:80")
	c.ask(endpoints, "web")
	c.ask(endpoints, "web", "api") // a client drops what it does not name, and needs it again
	c.take(endpoints, "api: 0/iad 10.0.1.1:80")
	r.Stop()
	routertest.Eventually(t, true, func() bool { return f.catalog.Err() != nil })
	c.nothingWaits()
}

func TestAChangedClusterGetsItsEndpointsAgain(t *testing.T) {
	r := routertest.Start(t)
	r.Set("web", healthy("iad", "a", "10.0.0.1"))
	c := start(t, r, false, "web").connect("envoy")
	c.ask(clusters)
	c.take(clusters, "web")
	c.ask(endpoints, "web")
	c.take(endpoints, "web: 0/iad 10.0.0.1:80")
	r.Set("web", healthy("iad", "a", "10.0.0.1", routertest.Serving(&regionv1.Service{Name: "http", Port: 80, Protocol: "h2c"})))
	c.take(clusters, "web(h2)")
	c.take(endpoints, "web: 0/iad 10.0.0.1:80")
	r.Set("web")
	c.await(clusters, "")
}

func TestAnAppThatIsNotKnownIsLeftOut(t *testing.T) {
	r := routertest.Start(t)
	r.Silence("ams")
	r.Set("web", healthy("iad", "a", "10.0.0.1"))
	c := start(t, r, false, "web", "hidden").connect("envoy")
	c.ask(clusters)
	c.take(clusters, "web")
	c.ask(endpoints, "web", "hidden")
	c.take(endpoints, "web: 0/iad 10.0.0.1:80")
	r.Set("web") // an ended machine must not stay because another region is silent
	c.await(endpoints, "web:")
	r.Silence("")
	c.await(endpoints, "hidden:")
}

func TestANewEdgeWithOnlyIdleMachinesTakesNoEndpointsAway(t *testing.T) {
	r := routertest.Start(t)
	r.Silence("ams")
	r.Set("web", healthy("iad", "a", "10.0.0.1", routertest.Starting))
	c := start(t, r, true, "web").connect("envoy")
	c.send(&discoveryv3.DiscoveryRequest{TypeUrl: clusters, VersionInfo: "17"})
	c.take(clusters, "web")
	c.ask(endpoints, "web")
	c.nothingWaits()
	r.Set("web", healthy("iad", "a", "10.0.0.1"))
	c.take(endpoints, "web: 0/iad 10.0.0.1:80")
}

func TestAProxyWithClustersKeepsThemUntilTheListIsComplete(t *testing.T) {
	r := routertest.Start(t)
	r.Silence("ams")
	r.Set("web", healthy("iad", "a", "10.0.0.1"))
	waits, goesOn := start(t, r, false, "web").connect("envoy"), start(t, r, true, "web").connect("envoy")
	for _, c := range []*client{waits, goesOn} {
		c.send(&discoveryv3.DiscoveryRequest{TypeUrl: clusters, VersionInfo: "17"})
	}
	goesOn.take(clusters, "web")
	waits.nothingWaits()
	r.Set("old", healthy("ams", "a", "10.0.1.1"))
	r.Silence("")
	waits.take(clusters, "old; web")
}

func TestARefusalIsToldOnceByNameAndKeepsNoOtherAppBack(t *testing.T) {
	r := routertest.Start(t)
	r.Set("bad", healthy("iad", "a", "10.0.0.1"))
	r.Set("good", healthy("iad", "a", "10.0.1.1"))
	f := start(t, r, false, "bad", "good")
	c := f.connect("envoy")
	c.ask(endpoints, "bad", "good")
	c.expect(endpoints, "bad: 0/iad 10.0.0.1:80; good: 0/iad 10.0.1.1:80")
	c.refuse(endpoints, "no\nthanks")
	c.expect(endpoints, "bad: 0/iad 10.0.0.1:80")
	c.refuse(endpoints, "no\nthanks")
	c.take(endpoints, "good: 0/iad 10.0.1.1:80")
	c.nothingWaits()
	alarms := func() string { return strings.Join(f.server.Alarms().Texts(), "\n") }
	routertest.Eventually(t, `xDS client "proxy-7" rejects the endpoints of bad, and keeps its previous ones. Reason: no thanks. Correct the machines or the proxy's configuration; the edge sends the next change automatically.`, alarms)
	f.mu.Lock()
	if log := f.log.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, "proxy-7") || !strings.Contains(log, "bad") {
		t.Errorf("log:\n%s", log)
	}
	f.mu.Unlock()
	r.Set("bad", healthy("iad", "a", "10.0.0.2"))
	c.await(endpoints, "bad: 0/iad 10.0.0.2:80")
	routertest.Eventually(t, "", alarms)
}

func TestAnEdgeWithoutAppsTakesNoClusterAway(t *testing.T) {
	r := routertest.Start(t)
	c, _ := r.Catalog(catalog.Config{})
	envoy := serve(&fixture{t: t, catalog: c}, xds.Config{}).connect("envoy")
	envoy.send(&discoveryv3.DiscoveryRequest{TypeUrl: clusters, VersionInfo: "17"})
	envoy.nothingWaits()
}

func TestDeltaIsRefusedWithTheRemedy(t *testing.T) {
	stream, err := start(t, routertest.Start(t), false).ads.DeltaAggregatedResources(t.Context())
	if err == nil {
		_, err = stream.Recv()
	}
	if status.Code(err) != codes.Unimplemented || !strings.Contains(err.Error(), "api_type") {
		t.Error(err)
	}
}
