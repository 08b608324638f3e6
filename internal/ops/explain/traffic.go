package cli

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	rule "github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
)

// chooseMachines marks the machines that get the traffic of a service, as proxies in a
// locality choose them, and puts them first in that order. It says why a routable machine gets
// none. An empty service means http, unless no machine has a port.
func (x *explanation) chooseMachines(locality, service string) {
	var all []rule.Machine
	var candidates []rule.Endpoint
	for _, m := range x.Machines {
		all = append(all, m.listed)
		if e, ok := m.listed.Endpoint(); ok {
			candidates = append(candidates, e)
		}
	}
	if x.Service = service; service == "" && slices.ContainsFunc(candidates, func(e rule.Endpoint) bool { return len(e.Services) > 0 }) {
		x.Service = "http"
	}
	selector := rule.Parse(x.Service)
	chosen, _ := rule.Choose(all, locality, x.Service)
	places := map[[3]string]int{} // from 1
	owners := map[string]string{} // address and port → machine
	for i, m := range chosen {
		places[[3]string{m.Region, m.GetWorker(), m.GetId()}] = i + 1
		for _, socket := range sockets(m, selector) {
			owners[socket] = m.GetId()
		}
	}
	place := func(m explainedMachine) int {
		return cmp.Or(places[[3]string{m.Region, m.Worker, m.ID}], len(chosen)+1)
	}
	for i := range x.Machines {
		m := &x.Machines[i]
		e, _ := m.listed.Endpoint()
		_, hasService := selector.Of(&e)
		switch m.Traffic = place(*m) <= len(chosen); {
		case m.Traffic && e.Failing:
			m.Because += "; it is tried last, because no healthy machine is sure to answer"
		case m.Traffic || !m.Routable:
		case !hasService && x.Service != "":
			m.Because, m.AgeMS, m.lacksService = fmt.Sprintf("it has no service %s%s", x.Service, onlyText(e.Services)), 0, true
		default:
			socket := cmp.Or(sockets(m.listed, selector)...)
			m.Because, m.AgeMS = fmt.Sprintf("machine %s has %s too, and comes first", owners[socket], socket), 0
		}
	}
	slices.SortStableFunc(x.Machines, func(a, b explainedMachine) int { return place(a) - place(b) })
}

// sockets returns a machine's addresses, with the port of the service if it has one.
func sockets(m rule.Machine, selector rule.Selector) (out []string) {
	e, _ := m.Endpoint()
	service, ok := selector.Of(&e)
	for addr := range rule.Addresses(&e) {
		if ok {
			out = append(out, netip.AddrPortFrom(addr, uint16(service.Port)).String())
		} else {
			out = append(out, addr.String())
		}
	}
	return out
}

// onlyText names the services that a machine has instead of the wanted one.
func onlyText(services []rule.Service) string {
	if len(services) == 0 {
		return ", and no other port"
	}
	var names []string
	for _, s := range services {
		names = append(names, rule.Format(s))
	}
	slices.Sort(names)
	return ", only " + strings.Join(slices.Compact(names), ", ")
}

// explainLackingService adds a problem if machines are routable, and none has the service.
func (x *explanation) explainLackingService() {
	var places []string
	other := ""
	for _, m := range x.Machines {
		if m.Traffic && x.Service != "" {
			return
		}
		if m.lacksService || m.Traffic {
			places = append(places, trouble.NodePath(m.Region, m.Worker))
			if e, _ := m.listed.Endpoint(); other == "" && len(e.Services) > 0 {
				other = rule.Format(e.Services[0])
			}
		}
	}
	switch {
	case len(places) == 0:
	case x.Service == "":
		x.add(trouble.AppHasNoPort, places, nil)
	default:
		x.add(trouble.AppLacksService, places, trouble.Args{"app": x.App, "service": x.Service, "other": other})
	}
}
