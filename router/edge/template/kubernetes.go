package template

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// maxSliceEndpoints is Kubernetes' limit for one EndpointSlice.
const maxSliceEndpoints = 1000

// portName matches a DNS label, which the name of a Service's port must be.
var portName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)

// KubernetesService is an app, as the example kubernetes-import sees it. None of its texts needs escaping.
type KubernetesService struct {
	Name   string
	Known  bool // the edge has seen a machine, or proof that there is none
	Slices []EndpointSlice
}

// EndpointSlice has the machines that offer a service at one port number, in one address family.
type EndpointSlice struct {
	Name     string
	Family   string // IPv4 or IPv6
	Protocol string // TCP or UDP
	PortName string
	Port     uint16
	IPs      []netip.Addr
}

// kubernetesServices returns a Service for each configured app.
func (p *pass) kubernetesServices() (out []KubernetesService, _ error) {
	in := p.inputs
	if in.cfg.Apps.All() {
		return nil, errors.New(`with "*", any app could take the traffic of a Service with its name: list the apps in the key 'apps' or with --apps`)
	}
	if len(in.cfg.Apps) == 0 {
		return nil, nil
	}
	apps, err := p.appNames()
	if err != nil {
		return nil, err
	}
	owners := map[string]Text{}
	for _, app := range apps {
		name := strings.ReplaceAll(string(app), "_", "-")
		if other, taken := owners[name]; taken {
			return nil, fmt.Errorf("the apps %s and %s would share the Service %s: remove one from 'apps'", other, app, name)
		}
		owners[name] = app
		view := p.lookup(string(app))
		// A new pod inherits slices, but no map. Its first answer may lack the machines that await a canary.
		if len(view.Endpoints) > 0 || view.Covered && !view.Coming {
			in.imported[name] = true
		}
		candidates := p.seen.candidates(view.Candidates)
		for i := range candidates {
			p.seen.show(&candidates[i])
		}
		out = append(out, KubernetesService{
			Name: name, Known: in.imported[name], Slices: endpointSlices(name, candidates, in.cfg.Catalog.Locality()),
		})
	}
	return out, nil
}

// endpointSlices returns the slices of all services of an app. They have no backups, because kube-proxy
// uses all endpoints alike.
func endpointSlices(service string, candidates []catalog.Endpoint, locality string) (out []EndpointSlice) {
	candidates = slices.Clone(candidates)
	ports := map[string]bool{}
	for i := range candidates {
		candidates[i].Addresses = importableAddresses(&candidates[i])
		for _, s := range candidates[i].Services {
			ports[endpoint.Format(s)] = true
		}
	}
	for _, port := range slices.Sorted(maps.Keys(ports)) {
		name, udp := strings.CutSuffix(port, "/udp")
		if !portName.MatchString(name) {
			continue
		}
		common := EndpointSlice{PortName: name, Protocol: "TCP"}
		if udp {
			common.Protocol = "UDP"
		}
		best := endpoint.Best(endpoint.Select(candidates, endpoint.Parse(port), locality))
		out = append(out, splitSlice(service, common, best)...)
	}
	return out
}

// splitSlice returns a copy of common for each family and port number of the targets, and more if they are full.
func splitSlice(service string, common EndpointSlice, targets []endpoint.Target) (out []EndpointSlice) {
	for _, family := range []string{"IPv4", "IPv6"} {
		byPort := map[uint16][]netip.Addr{}
		for _, t := range targets {
			for ip := range endpoint.Addresses(t.Endpoint) {
				if ip.Is4() == (family == "IPv4") {
					byPort[t.Addr.Port()] = append(byPort[t.Addr.Port()], ip)
					break
				}
			}
		}
		for _, port := range slices.Sorted(maps.Keys(byPort)) {
			slices.SortFunc(byPort[port], netip.Addr.Compare)
			for i, ips := range slices.Collect(slices.Chunk(byPort[port], maxSliceEndpoints)) {
				s := common
				s.Name = strings.ToLower(fmt.Sprintf("%s.%s.%s-%d-%s-%d", service, s.PortName, s.Protocol, port, family, i))
				s.Family = family
				s.Port = port
				s.IPs = ips
				out = append(out, s)
			}
		}
	}
	return out
}

// importableAddresses leaves out loopback and link-local addresses, for which Kubernetes rejects a whole slice.
func importableAddresses(e *catalog.Endpoint) (out []string) {
	for ip := range endpoint.Addresses(e) {
		if ip.IsGlobalUnicast() {
			out = append(out, ip.String())
		}
	}
	return out
}
