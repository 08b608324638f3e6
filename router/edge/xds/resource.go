package xds

import (
	"cmp"
	"slices"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	managerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/envoyroute"
)

const (
	clusterType  = "type.googleapis.com/envoy.config.cluster.v3.Cluster"
	endpointType = "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment"
	listenerType = "type.googleapis.com/envoy.config.listener.v3.Listener"
)

type resourceType struct {
	url    string
	plural string
	whole  bool // every response has all resources, and the client drops the others
}

// types are in the order in which a client must get changes.
var types = [...]resourceType{{clusterType, "clusters", true}, {endpointType, "endpoints", false}, {listenerType, "listeners", true}}

// noApp stands for the app of the clusters that lead to Envoy's inner listeners.
const noApp = ""

// resources returns the resources of an app that a subscription wants, by name.
func (c *client) resources(sub *subscription, app string) map[string]proto.Message {
	cfg := c.server.cfg
	if app == noApp {
		return map[string]proto.Message{
			envoyroute.Public:  envoyroute.Bridge(envoyroute.Public, cfg.Proxy),
			envoyroute.Private: envoyroute.Bridge(envoyroute.Private, cfg.Proxy),
		}
	}
	view, _ := cfg.Catalog.Lookup(app)
	known := backend.Known(view) || view.Whole && sub.resources[app] != nil // a client that has its machines must hear that the last one ended
	var names []string
	if w := sub.wanted[app]; w != nil {
		names = slices.Clone(w.names)
	}
	keeps := sub.hadVersion && view.Whole && backend.HasMachines(view) // a reconnected client deletes a cluster that the list lacks
	if sub.wildcard && sub.url == clusterType && (known || keeps) && cfg.Apps.Has(app, view) {
		names = append(names, clusterNames(app, view)...)
	}
	pools := c.routes.clusters(app)
	if sub.wildcard && sub.url == clusterType {
		names = append(names, pools...)
	}
	hosts := endpoint.NewHostIndex(view.Candidates)
	out := map[string]proto.Message{}
	for _, name := range names {
		switch {
		case sub.url == listenerType:
			out[name] = listener(name)
		case sub.url == clusterType:
			out[name] = c.cluster(name, view)
		case known || slices.Contains(pools, name): // the routes wait for these
			out[name] = c.endpoints(name, c.targets(name, view, hosts))
		}
	}
	return out
}

// selector returns the service and the tag of a resource.
func (c *client) selector(name string) endpoint.Selector {
	_, tag, service := backend.SplitName(name)
	if c.isLibrary.Load() {
		return endpoint.Named(service, endpoint.GRPC).Tagged(tag)
	}
	return endpoint.Named(service, endpoint.HTTP).Tagged(tag)
}

// listener returns the listener with which a gRPC client finds the cluster of the same name.
func listener(name string) *listenerv3.Listener {
	route := &routev3.Route{
		Match:  &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{}},
		Action: &routev3.Route_Route{Route: &routev3.RouteAction{ClusterSpecifier: &routev3.RouteAction_Cluster{Cluster: name}}},
	}
	return &listenerv3.Listener{Name: name, ApiListener: &listenerv3.ApiListener{ApiListener: packed(&managerv3.HttpConnectionManager{
		StatPrefix: name,
		RouteSpecifier: &managerv3.HttpConnectionManager_RouteConfig{RouteConfig: &routev3.RouteConfiguration{
			Name: name, VirtualHosts: []*routev3.VirtualHost{{Name: name, Domains: []string{"*"}, Routes: []*routev3.Route{route}}},
		}},
		HttpFilters: []*managerv3.HttpFilter{{Name: "router", ConfigType: &managerv3.HttpFilter_TypedConfig{TypedConfig: packed(&routerv3.Router{})}}},
	})}}
}

// cluster returns a cluster whose endpoints come on the same stream.
func (c *client) cluster(name string, view catalog.View) *clusterv3.Cluster {
	out := &clusterv3.Cluster{
		Name: name, ClusterDiscoveryType: &clusterv3.Cluster_Type{Type: clusterv3.Cluster_EDS}, ConnectTimeout: durationpb.New(connectTimeout),
		EdsClusterConfig: &clusterv3.Cluster_EdsClusterConfig{EdsConfig: &corev3.ConfigSource{
			ResourceApiVersion: corev3.ApiVersion_V3, ConfigSourceSpecifier: &corev3.ConfigSource_Ads{Ads: &corev3.AggregatedConfigSource{}},
		}},
		CircuitBreakers: c.server.cfg.Limits.circuitBreakers(),
	}
	if c.isLibrary.Load() {
		return out
	}
	// The machines of a silent region stay in the list. Envoy avoids a machine after one
	// failed connection, so that a repeated request goes elsewhere. The status of a response
	// counts for nothing.
	out.OutlierDetection = &clusterv3.OutlierDetection{
		SplitExternalLocalOriginErrors: true, ConsecutiveLocalOriginFailure: wrapperspb.UInt32(1), MaxEjectionPercent: wrapperspb.UInt32(100),
		Interval: durationpb.New(time.Second), BaseEjectionTime: durationpb.New(2 * time.Second), MaxEjectionTime: durationpb.New(30 * time.Second),
		EnforcingConsecutive_5Xx: wrapperspb.UInt32(0), EnforcingSuccessRate: wrapperspb.UInt32(0),
	}
	// In a panic, Envoy uses ejected machines again. By default that begins when half are
	// ejected. Keep it for when all are ejected, which one bad request can cause.
	out.CommonLbConfig = &clusterv3.Cluster_CommonLbConfig{HealthyPanicThreshold: &typev3.Percent{Value: 1}}
	out.UpstreamConnectionOptions = &clusterv3.UpstreamConnectionOptions{TcpKeepalive: tcpKeepalive()}
	setProtocol(out, c.protocol(name, view), c.server.cfg.Proxy.ReuseConnections)
	return out
}

// circuitBreakers returns the limits as a cluster has them. Every request may be a retry, because
// a dead host fails many at once.
func (l Limits) circuitBreakers() *clusterv3.CircuitBreakers {
	requests := wrapperspb.UInt32(cmp.Or(l.Requests, defaultLimit))
	return &clusterv3.CircuitBreakers{Thresholds: []*clusterv3.CircuitBreakers_Thresholds{{
		MaxConnections: wrapperspb.UInt32(cmp.Or(l.Connections, defaultLimit)), MaxRequests: requests, MaxPendingRequests: requests, MaxRetries: requests,
	}}}
}

// packed returns a message as an Any. Only text that is no UTF-8 cannot be encoded, and gRPC
// has checked the names in requests.
func packed(m proto.Message) *anypb.Any {
	out, _ := anypb.New(m)
	return out
}
