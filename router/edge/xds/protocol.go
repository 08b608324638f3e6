package xds

import (
	"slices"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	upstreamv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/envoyroute"
)

// targets returns the machines of a cluster. hosts is the index of the view's candidates.
func (c *client) targets(name string, view catalog.View, hosts *endpoint.HostIndex) []endpoint.Target {
	if pool, ok := envoyroute.PoolOf(name); ok {
		return hosts.Select(pool.Selector(), c.server.cfg.Catalog.Locality())
	}
	targets, _ := c.pool(name, view)
	return targets
}

// pool returns the machines of a cluster that is no route's, and the protocol that Envoy speaks to them.
//
// Envoy speaks one protocol to all machines of a cluster. The majority in the regions of the best
// rank decides. With a home, only the first of these regions counts, and the pool has no machine of
// another region that speaks another protocol.
func (c *client) pool(name string, view catalog.View) (targets []endpoint.Target, protocol string) {
	selector := c.selector(name)
	locality := c.server.cfg.Catalog.Locality()
	targets = endpoint.Select(view.Candidates, selector, locality)
	if c.isLibrary.Load() || len(targets) == 0 {
		return targets, endpoint.HTTP1
	}
	if protocol, sole := backend.SoleProtocol(view.Candidates, selector, speaks); sole {
		return targets, protocol
	}
	if c.server.cfg.Catalog.Home() == "" {
		return targets, mostSpeak(view, selector, endpoint.Best(targets))
	}
	protocol = mostSpeak(view, selector, targets[:1])
	first := targets[0].Region
	differs := func(e catalog.Endpoint) bool {
		service, _ := selector.Of(&e)
		return e.Region != first && speaks(service) != protocol
	}
	if slices.ContainsFunc(targets, func(t endpoint.Target) bool { return differs(*t.Endpoint) }) {
		targets = endpoint.Select(slices.DeleteFunc(slices.Clone(view.Candidates), differs), selector, locality)
	}
	return targets, protocol
}

// protocol returns the protocol of pool. For most clusters it needs no machine's rank.
func (c *client) protocol(name string, view catalog.View) string {
	if pool, ok := envoyroute.PoolOf(name); ok {
		return pool.Protocol
	}
	protocol, sole := backend.SoleProtocol(view.Candidates, c.selector(name), speaks)
	if !sole {
		_, protocol = c.pool(name, view)
	}
	return protocol
}

// mostSpeak counts all machines in the regions of some targets. Failing machines count too,
// because Envoy closes its connections when the protocol changes.
func mostSpeak(view catalog.View, selector endpoint.Selector, targets []endpoint.Target) string {
	regions := map[string]bool{}
	for _, t := range targets {
		regions[t.Region] = true
	}
	votes := map[string]int{}
	total := 0
	for i := range view.Candidates {
		e := &view.Candidates[i]
		if service, ok := selector.Of(e); ok && regions[e.Region] {
			votes[speaks(service)]++
			total++
		}
	}
	for protocol, n := range votes {
		if 2*n > total {
			return protocol
		}
	}
	return endpoint.HTTP1
}

// speaks differs from endpoint.Speaks: only the service http gets TLS. Listeners pass the TLS of their
// clients through to clusters such as web/https.
func speaks(s endpoint.Service) string {
	switch {
	case strings.EqualFold(s.Name, "grpc") || endpoint.Speaks(s) == endpoint.H2C:
		return endpoint.H2C
	case s.Name == "" || strings.EqualFold(s.Name, "http"):
		return endpoint.Speaks(s)
	}
	return endpoint.HTTP1
}

// setProtocol makes Envoy speak a protocol to the machines of a cluster. It verifies no certificate.
func setProtocol(cluster *clusterv3.Cluster, protocol string, reusesConnections bool) {
	explicit := &upstreamv3.HttpProtocolOptions_ExplicitHttpConfig{
		ProtocolConfig: &upstreamv3.HttpProtocolOptions_ExplicitHttpConfig_HttpProtocolOptions{HttpProtocolOptions: &corev3.Http1ProtocolOptions{}},
	}
	options := &upstreamv3.HttpProtocolOptions{
		UpstreamProtocolOptions: &upstreamv3.HttpProtocolOptions_ExplicitHttpConfig_{ExplicitHttpConfig: explicit},
	}
	if !reusesConnections {
		limitReuse(options, protocol)
	}
	switch protocol {
	case endpoint.H2C:
		explicit.ProtocolConfig = &upstreamv3.HttpProtocolOptions_ExplicitHttpConfig_Http2ProtocolOptions{
			Http2ProtocolOptions: &corev3.Http2ProtocolOptions{},
		}
	case endpoint.HTTPS:
		cluster.ConnectTimeout = durationpb.New(tlsConnectTimeout)
		options.UpstreamHttpProtocolOptions = &corev3.UpstreamHttpProtocolOptions{AutoSni: true}
		tls := packed(&tlsv3.UpstreamTlsContext{CommonTlsContext: &tlsv3.CommonTlsContext{
			TlsParams: &tlsv3.TlsParameters{TlsMaximumProtocolVersion: tlsv3.TlsParameters_TLSv1_3},
		}})
		cluster.TransportSocket = &corev3.TransportSocket{Name: "tls", ConfigType: &corev3.TransportSocket_TypedConfig{TypedConfig: tls}}
	}
	cluster.TypedExtensionProtocolOptions = map[string]*anypb.Any{"envoy.extensions.upstreams.http.v3.HttpProtocolOptions": packed(options)}
}
