package kubernetes

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routecheck"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/labelparser"
)

// appProtocols has the values of appProtocol that say what a proxy must speak. Others mean TCP.
var appProtocols = map[string]string{
	"http": "http", "kubernetes.io/ws": "http",
	"https": "https", "kubernetes.io/wss": "https",
	"h2c": "h2c", "kubernetes.io/h2c": "h2c", "http2": "h2c", "grpc": "h2c",
}

func (p port) name() string { return cmp.Or(p.Name, "http") }
func (p port) isTCP() bool  { return p.Protocol == "" || p.Protocol == "TCP" }

// setPort gives a further name to the port with this name, number or target port.
func (o *offer) setPort(service, value string) error {
	if err := labelparser.ValidateServiceName(service); err != nil {
		return err
	}
	ports := o.service.Spec.Ports
	i := slices.IndexFunc(ports, func(p port) bool { return p.name() == value || strconv.Itoa(p.Port) == value })
	if i < 0 {
		i = slices.IndexFunc(ports, func(p port) bool { return fmt.Sprint(p.TargetPort) == value })
	}
	if i < 0 {
		return errors.New("want the name or number of one of the Service's ports")
	}
	o.aliases[service] = ports[i].name()
	return nil
}

// setProtocol is called after setPort, because keys come in sorted order.
func (o *offer) setProtocol(service, value string) error {
	switch {
	case service != "http" && !o.has(service):
		return errors.New("the Service has no port of that name")
	case value != "tcp" && appProtocols[value] == "":
		return errors.New("want http, h2c, https or tcp")
	}
	o.protocols[service] = cmp.Or(appProtocols[value], value)
	return nil
}

func (o *offer) has(service string) bool {
	return o.aliases[service] != "" || slices.ContainsFunc(o.service.Spec.Ports, func(p port) bool { return p.name() == service })
}

// guessHTTP chooses an app's service http, unless an annotation does. If there was a choice, it returns a
// warning. tied says that not even the age of the Services has decided it.
func guessHTTP(offers []*offer) (warning string, tied bool) {
	isCandidate := func(p port) bool { return p.isTCP() && !strings.Contains(p.Name, "metrics") }
	names := oldestPorts(offers, isCandidate)
	if len(names) == 0 {
		isCandidate = port.isTCP
		names = oldestPorts(offers, isCandidate)
	}
	annotated := slices.ContainsFunc(offers, func(o *offer) bool { return o.aliases["http"] != "" })
	if annotated || len(names) == 0 || slices.Contains(names, "http") {
		return "", false
	}
	for _, o := range offers {
		if !o.has("http") {
			o.aliases["http"] = names[0]
		}
	}
	return describeGuess(offers, isCandidate), len(names) > 1
}

// describeGuess returns the warning that the first candidate is the service http, or "" if it is the only one.
func describeGuess(offers []*offer, isCandidate func(port) bool) string {
	var owner *offer
	var names, ports []string
	for _, o := range offers {
		for _, p := range o.service.Spec.Ports {
			if isCandidate(p) && !slices.Contains(names, p.name()) {
				owner = cmp.Or(owner, o)
				names = append(names, p.name())
				ports = append(ports, fmt.Sprintf("%d (%s)", p.Port, p.name()))
			}
		}
	}
	if len(ports) < 2 {
		return ""
	}
	return fmt.Sprintf("proxies use the port %s of the Service %s, which is a guess, because the app also has %s: "+
		"to choose, give the Service with the right port the annotation firebreak.port=PORT",
		ports[0], owner.name(), strings.Join(ports[1:min(len(ports), maxNamedPorts)], ", "))
}

// oldestPorts returns the distinct names of the matching ports of the oldest Services that have any.
func oldestPorts(offers []*offer, match func(port) bool) (names []string) {
	for i, o := range offers {
		if len(names) > 0 && o.created() != offers[i-1].created() {
			break
		}
		for _, p := range o.service.Spec.Ports {
			if match(p) && !slices.Contains(names, p.name()) {
				names = append(names, p.name())
			}
		}
	}
	return names
}

// checkTargetPorts warns of a named target port that no ready pod has. Kubernetes omits it from the slices.
func (o *offer) checkTargetPorts() {
	anyReady := false
	found := map[string]bool{}
	for _, slice := range o.slices {
		if slices.ContainsFunc(slice.Endpoints, func(e sliceEndpoint) bool { return e.state() == worker.Started }) {
			anyReady = true
			for _, p := range slice.Ports {
				found[p.Name] = true
			}
		}
	}
	for _, p := range o.service.Spec.Ports {
		if name, named := p.TargetPort.(string); named && anyReady && !found[p.Name] {
			o.warn("no ready pod has a port named %q: set targetPort to the name or number of a container's port", name)
		}
	}
}

// servicesAt returns the services at the ports of the Service or of a slice, sorted by name.
func (o *offer) servicesAt(ports []port) []worker.Service {
	own := map[string]worker.Service{}
	for _, p := range ports {
		if declared := o.service.Spec.Ports; len(ports) == 1 && len(declared) == 1 {
			p.Name = declared[0].Name // a new name reaches the Service and its slices at different times
		}
		s := worker.Service{Name: p.name(), Port: p.Port, Protocol: "udp"}
		if p.isTCP() {
			s.Protocol = cmp.Or(o.protocols[s.Name], appProtocols[strings.ToLower(p.AppProtocol)], "tcp")
		}
		if p.Port != 0 && p.Protocol != "SCTP" {
			own[s.Name] = s
		}
	}
	all := maps.Clone(own)
	for alias, name := range o.aliases {
		s, found := own[name]
		if !found {
			delete(all, alias)
			continue
		}
		if speaks := endpoint.Speaks(endpoint.Service{Name: name}); s.Protocol == "tcp" && speaks != endpoint.HTTP1 {
			s.Protocol = speaks // only the port's own name said so
		}
		if s.Protocol != "udp" {
			s.Protocol = cmp.Or(o.protocols[alias], s.Protocol)
		}
		s.Name = alias
		all[alias] = s
	}
	return slices.SortedFunc(maps.Values(all), func(x, y worker.Service) int { return cmp.Compare(x.Name, y.Name) })
}

// checkRoutes removes wrong routes, about which the daemon would warn for each pod, and those to a guessed
// port. The others get the name of their service, or a pod that lacks it would serve them at another port.
func (o *offer) checkRoutes(guessed bool) {
	var services []endpoint.Service
	for _, s := range o.servicesAt(o.service.Spec.Ports) {
		services = append(services, endpoint.Service{Name: s.Name, Protocol: s.Protocol, Port: uint32(s.Port)})
	}
	labels, errs := routecheck.Labels(o.settings.Routes, services)
	for _, err := range errs {
		o.refused = append(o.refused, err.Error())
	}
	if err := routecheck.Dotless(o.settings.Routes, services); err != nil {
		o.warn("%v", err)
	}
	o.settings.Routes = nil
	for _, label := range labels {
		if guessed && label.Service == route.DefaultService {
			o.refused = append(o.refused,
				fmt.Sprintf("route %q: the app has several ports, and none is named http: add the annotation firebreak.port=PORT", label.Pattern))
			continue
		}
		if !strings.Contains(label.Host, ".") {
			label.Host += "." // or the daemon would warn for each pod
		}
		o.settings.Routes = append(o.settings.Routes, label.Pattern.String()+"="+label.Service)
	}
}
