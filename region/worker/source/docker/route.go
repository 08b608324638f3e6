package docker

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/labelparser"
)

// dropGuessedRoutes removes the routes to http, unless a label names its port or there is no choice. A
// port on loopback counts as a choice, because that is often the one which serves HTTP.
func (c *container) dropGuessedRoutes(m *worker.Machine, named map[string]port) {
	if _, chosen := named["http"]; chosen || len(m.Routes) == 0 {
		return
	}
	ports := slices.AppendSeq(c.ownPorts(), maps.Values(named))
	for _, b := range c.bindings() {
		ports = append(ports, b.inside)
	}
	slices.SortFunc(ports, port.compare)
	var choices []string
	for _, p := range slices.Compact(ports) {
		if p.protocol == "tcp" && len(choices) < mostUnnamed {
			choices = append(choices, p.String())
		}
	}
	// If a label gives the only known port another name, such as metrics, the port of http may be missing.
	if len(choices) == 0 || len(choices) == 1 && m.Services[0].Name == "http" {
		return
	}
	if dropped := labelparser.DropDefaultRoutes(m); dropped != "" {
		labelparser.Warn(m, fmt.Sprintf("route %.80q: no label says to which port it leads (the container has %s): "+
			"add the label firebreak.port=PORT", dropped, strings.Join(choices, ", ")))
	}
}

// setProtocols gives TCP services the protocols that labels name.
func setProtocols(m *worker.Machine, protocols map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(protocols)) {
		label := strings.TrimSuffix(prefix+"protocol."+name, ".http")
		i := slices.IndexFunc(m.Services, func(s worker.Service) bool { return s.Name == name })
		switch protocol := protocols[name]; {
		case protocol == "": // it clears a label of the image
		case i < 0:
			labelparser.Warn(m, fmt.Sprintf("label %.80s: the container has no such service: add the label %.80s=PORT", label, portLabel(name)))
		case (protocol == "udp") != (m.Services[i].Protocol == "udp"):
			labelparser.Warn(m, fmt.Sprintf("label %s: the port is %s: remove the label, or name another port in %s",
				label, m.Services[i].Protocol, portLabel(name)))
		default:
			m.Services[i].Protocol = protocol
		}
	}
}
