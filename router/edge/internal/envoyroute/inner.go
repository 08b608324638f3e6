package envoyroute

import (
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// The headers by which an inner listener matches. The bridge sets the first three.
const (
	pathHeader    = "x-firebreak-path"   // the clean path, with a final slash
	uncleanHeader = "x-firebreak-dots"   // present if apps read the path in different ways, as one with ".."
	parentHeader  = "x-firebreak-parent" // the clean host without its first label
	plainHeader   = "x-firebreak-plain"  // set at proxy.http: "proto=" and the client's X-Forwarded-Proto
)

const (
	privateSuffix = ".firebreak.internal"
	challengePath = "/.well-known/acme-challenge"

	// noCluster does not exist. Envoy answers 503 for it, and the listeners' log no-cluster reports the route's name.
	noCluster = "firebreak.vacant"
)

// Site is a host name or wildcard, as in package route.
type Site struct {
	Host   string
	HTTPS  string // [IP]:port to which plain requests are redirected; empty for no redirect
	Routes []Route

	MixedSettings bool // the settings depend on the path
}

// Route is one path of a Site.
type Route struct {
	Path     string
	Rest     string // a further path that follows in any letter case
	Pool     backend.Pool
	Closed   bool     // it answers 503
	Vacant   bool     // it answers 503, which counts as an error of its app
	Settings Settings // nil for none
}

// PublicRoutes returns the configuration PublicInner. Requests end after the time idle without data.
func PublicRoutes(sites []Site, idle time.Duration) *routev3.RouteConfiguration {
	var hosts []*routev3.VirtualHost
	for _, s := range sites {
		hosts = append(hosts, virtualHost(s.Host, s.routes()...))
	}
	return inner(PublicInner, hosts, idle)
}

// PrivateRoutes returns the configuration PrivateInner.
func PrivateRoutes(apps []backend.Pool, idle time.Duration) *routev3.RouteConfiguration {
	hosts := []*routev3.VirtualHost{virtualHost("*"+privateSuffix, reply(http.StatusServiceUnavailable))}
	for _, pool := range apps {
		hosts = append(hosts, virtualHost(pool.App+privateSuffix, forward("", ClusterOf(pool), nil)))
	}
	return inner(PrivateInner, hosts, idle)
}

func inner(name string, hosts []*routev3.VirtualHost, idle time.Duration) *routev3.RouteConfiguration {
	retries := connectRetries()
	for _, h := range hosts {
		h.RetryPolicy = retries
		for _, r := range h.GetRoutes() {
			if action := r.GetRoute(); action != nil && action.GetIdleTimeout() == nil { // settings may have their own
				action.IdleTimeout = durationpb.New(idle)
			}
		}
	}
	return &routev3.RouteConfiguration{
		Name: name, VirtualHosts: append(hosts, virtualHost("*", reply(http.StatusNotFound))), IgnorePortInHostMatching: true,
		RequestHeadersToRemove: []string{pathHeader, uncleanHeader, parentHeader, plainHeader},
	}
}

func virtualHost(host string, routes ...*routev3.Route) *routev3.VirtualHost {
	return &routev3.VirtualHost{Name: "firebreak", Domains: []string{host, host + "."}, Routes: routes}
}

func (s Site) routes() (out []*routev3.Route) {
	if domain, ok := strings.CutPrefix(s.Host, "*."); ok { // Envoy's wildcard stands for any number of labels
		out = append(out, reply(http.StatusNotFound, not(equals(parentHeader, domain))))
	}
	if s.HTTPS != "" {
		out = append(out, redirect(s.HTTPS))
	}
	if s.MixedSettings {
		// An app may read //public/x or /admin;x as a path with another login.
		out = append(out, reply(http.StatusBadRequest, &routev3.HeaderMatcher{Name: uncleanHeader}))
	}
	for _, r := range s.Routes {
		next := reply(http.StatusServiceUnavailable, below(r.Path))
		switch {
		case r.Vacant:
			next = forward(r.Path, noCluster, nil)
			next.Name = r.Pool.App
		case !r.Closed:
			next = forward(r.Path, ClusterOf(r.Pool), r.Settings)
		}
		if r.Rest != "" {
			anyCase := below(r.Path + r.Rest)
			anyCase.GetStringMatch().IgnoreCase = true
			next.Match.Headers = append(next.Match.Headers, anyCase)
		}
		out = append(out, next)
	}
	if s.Routes[len(s.Routes)-1].Path != "" {
		out = append(out, reply(http.StatusNotFound))
	}
	return out
}

func forward(path, cluster string, settings Settings) *routev3.Route {
	out := &routev3.Route{Match: match(below(path)), Action: &routev3.Route_Route{Route: &routev3.RouteAction{
		ClusterSpecifier: &routev3.RouteAction_Cluster{Cluster: cluster},
		Timeout:          durationpb.New(0), // a response may stream for any time
	}}}
	proto.Merge(out, settings)
	return out
}

func reply(status uint32, headers ...*routev3.HeaderMatcher) *routev3.Route {
	action := &routev3.DirectResponseAction{Status: status}
	return &routev3.Route{Match: match(headers...), Action: &routev3.Route_DirectResponse{DirectResponse: action}}
}

// redirect spares ACME challenges, and requests whose TLS has ended at a balancer in front.
func redirect(address string) *routev3.Route {
	action := &routev3.RedirectAction{
		SchemeRewriteSpecifier: &routev3.RedirectAction_HttpsRedirect{HttpsRedirect: true},
		ResponseCode:           routev3.RedirectAction_PERMANENT_REDIRECT,
	}
	_, text, _ := net.SplitHostPort(address)
	if port, _ := strconv.ParseUint(text, 10, 16); port != 443 {
		action.PortRedirect = uint32(port)
	}
	return &routev3.Route{
		Match:  match(equals("x-forwarded-proto", "http"), not(equals(plainHeader, "proto=https")), not(below(challengePath))),
		Action: &routev3.Route_Redirect{Redirect: action},
	}
}

func match(headers ...*routev3.HeaderMatcher) *routev3.RouteMatch {
	return &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{}, Headers: headers}
}

func below(path string) *routev3.HeaderMatcher {
	return header(pathHeader, &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Prefix{Prefix: path + "/"}})
}

func equals(name, value string) *routev3.HeaderMatcher {
	return header(name, &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Exact{Exact: value}})
}

func header(name string, m *matcherv3.StringMatcher) *routev3.HeaderMatcher {
	return &routev3.HeaderMatcher{Name: name, HeaderMatchSpecifier: &routev3.HeaderMatcher_StringMatch{StringMatch: m}}
}

// not inverts a matcher. The header must still be present.
func not(m *routev3.HeaderMatcher) *routev3.HeaderMatcher {
	m.InvertMatch = true
	return m
}
