package docker

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/labelparser"
)

// dropGuessedRoutes removes the routes to http, unless a label names its port or there is no choice. A
// port on loopback counts as a choice, because that is often the one which serves HTTP.
func (c *container) dropGuessedRoutes(m *worker.Machine, named map[string]port) {
	if _, chosen := named["http"]; chosen || len(m.Routes) == 0 {
		return
	}
	choices := c.tcpPorts(named)
	// If a label gives the only known port another name, such as metrics, the port of http may be missing.
	if len(choices) == 0 || len(choices) == 1 && m.Services[0].Name == "http" {
		return
	}
	m.Routes = slices.DeleteFunc(m.Routes, func(text string) bool {
		label, err := route.ParseLabel(text)
		if err != nil || label.Service != route.DefaultService {
			return false
		}
		m.RefusedRoutes = fmt.Sprintf("route %.80q: no label says to which port it leads (the container has %s): "+
			"add the label firebreak.port=PORT", text, listPorts(choices))
		return true
	})
}

// describeGuess returns a warning if no label names the port of http, and there was a choice. Else it returns "".
func (c *container) describeGuess(network string, named map[string]port) string {
	if _, chosen := named["http"]; chosen {
		return ""
	}
	guess, ok := withDefaults(named, c.usablePorts(network))["http"]
	taken := slices.AppendSeq([]port{guess}, maps.Values(named))
	others := slices.DeleteFunc(c.tcpPorts(named), func(p port) bool { return slices.Contains(taken, p) })
	if !ok || len(others) == 0 {
		return ""
	}
	return fmt.Sprintf("proxies use the container's port %v, which is a guess, because it also has %s: "+
		"to choose, add the label firebreak.port=PORT", guess, listPorts(others))
}

// tcpPorts returns the sorted TCP ports that the container has, or its labels name.
func (c *container) tcpPorts(named map[string]port) []port {
	ports := slices.AppendSeq(c.ownPorts(), maps.Values(named))
	for _, b := range c.bindings() {
		ports = append(ports, b.inside)
	}
	slices.SortFunc(ports, port.compare)
	return slices.DeleteFunc(slices.Compact(ports), func(p port) bool { return p.protocol != "tcp" })
}

func listPorts(ports []port) string {
	var texts []string
	for _, p := range ports[:min(len(ports), mostUnnamed)] {
		texts = append(texts, p.String())
	}
	return strings.Join(texts, ", ")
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
