package backend

import (
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// SoleProtocol returns what all machines of a selector speak, which is endpoint.HTTP1 if there is none. It
// reports false if they differ. Only then does the protocol of a pool depend on its ranks, which cost far more.
func SoleProtocol(candidates []catalog.Endpoint, s endpoint.Selector, speaks func(endpoint.Service) string) (_ string, sole bool) {
	protocol := endpoint.HTTP1
	var last endpoint.Service // most machines have the name and protocol of the one before
	found := false
	for i := range candidates {
		service, selected := s.Of(&candidates[i])
		if !selected || found && service.Name == last.Name && service.Protocol == last.Protocol {
			continue
		}
		if found && speaks(service) != protocol {
			return "", false
		}
		protocol = speaks(service)
		last = service
		found = true
	}
	return protocol, true
}
