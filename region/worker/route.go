package worker

import (
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routecheck"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// maxWarnings is how many problems of one machine's routes and protocols an alarm names.
const maxWarnings = 3

// routesOf returns the routes with which a valid machine is published beside its other traits. refused
// says why a route is missing, and warning why one may not work.
func routesOf(m *Machine, others trait.Traits) (routes []string, refused, warning string) {
	var services []endpoint.Service
	var typos []error
	for _, s := range m.Services {
		services = append(services, endpoint.Service{Name: s.Name, Protocol: s.Protocol, Port: uint32(s.Port)})
		typos = append(typos, routecheck.Protocol(s.Protocol))
	}
	labels, errs := routecheck.Labels(m.Routes, services)
	routes, tooLong := fitRoutes(routecheck.Texts(labels), m.Metadata, others)
	typos = append(typos, compareWithCheck(m.Check, labels, services), routecheck.Dotless(m.Routes, services))
	return routes, joinErrors(append(errs, tooLong)), joinErrors(typos)
}

func joinErrors(errs []error) string {
	var texts []string
	for _, err := range errs {
		if err != nil && len(texts) < maxWarnings {
			texts = append(texts, err.Error())
		}
	}
	return strings.Join(texts, "; ")
}

// fitRoutes returns the first routes for which the metadata has room, and an error about the rest.
func fitRoutes(routes []string, metadata string, traits trait.Traits) ([]string, error) {
	if len(routes) == 0 {
		return nil, nil
	}
	traits.Routes = routes
	whole, err := trait.Set(metadata, traits)
	if err != nil {
		return nil, fmt.Errorf("route %.80q: %w", routes[0], err)
	}
	n := len(routes)
	for excess := len(whole) + resultRoom - fleet.MaxMetadata; excess > 0 && n > 0; n-- {
		excess -= len(routes[n-1]) + len(`"",`)
	}
	if n == len(routes) {
		return routes, nil
	}
	return routes[:n], fmt.Errorf("route %.80q and those after it do not fit into %d bytes with the metadata and tags: "+
		"shorten those, or use a wildcard", routes[n], fleet.MaxMetadata-resultRoom)
}

// compareWithCheck returns an error if the check and the proxies speak different protocols to a routed
// port. The check would then say nothing about the requests.
func compareWithCheck(c check.Check, labels []route.Label, services []endpoint.Service) error {
	i := slices.IndexFunc(services, func(s endpoint.Service) bool {
		return !strings.EqualFold(s.Protocol, "udp") && (c.Service == "" || strings.EqualFold(endpoint.Format(s), c.Service))
	})
	if i < 0 || !slices.ContainsFunc(labels, func(l route.Label) bool { return routecheck.ServiceOf(l, services) == services[i] }) {
		return nil
	}
	s := services[i]
	speaks := endpoint.Speaks(s)
	var remedy string
	switch {
	case speaks == endpoint.HTTPS && (c.Kind == check.HTTP || c.Kind == check.GRPC):
		remedy = "change the check to https or tcp"
	case strings.EqualFold(s.Protocol, endpoint.HTTP1) && c.Kind == check.GRPC: // a port may serve both
		return nil
	case speaks != endpoint.HTTPS && c.Kind == check.HTTPS:
		remedy = "set the protocol to https"
	case speaks == endpoint.HTTP1 && c.Kind == check.GRPC:
		remedy = "set the protocol to h2c"
	default:
		return nil
	}
	return fmt.Errorf("proxies speak %s to the service %s, but its check speaks %s: %s", speaks, endpoint.Format(s), c.Kind, remedy)
}
