package explain

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routecheck"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// Machine is a machine with the reason why it gets traffic or not.
type Machine struct {
	machineadmin.Machine
	Traffic bool   `json:"traffic"`        // proxies have it in their list for the service
	Held    bool   `json:"held,omitempty"` // it is routable, but the router keeps it from its proxies
	Because string `json:"because"`
	AgeMS   int64  `json:"age_ms,omitempty"` // how long the reason has applied; zero if unknown

	listed       endpoint.Machine
	holdNote     string // with Held, its reason; otherwise an addition to that
	lacksService bool   // the machine is routable, but lacks the service
	backup       bool   // the edge of the query lists it only as a backup
	probed       bool   // the edge of the query, or else any edge, cannot connect to it
	meantIdle    bool   // it gets no traffic because it is drained, has weight 0, or lacks the tag
}

// parseMachine parses a machine of the router's JSON API.
func parseMachine(raw json.RawMessage) (Machine, error) {
	var p regionpb.Machine
	var of struct{ Region string }
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(raw, &p); err != nil {
		return Machine{}, err
	}
	if err := json.Unmarshal(raw, &of); err != nil {
		return Machine{}, err
	}
	m := Machine{Machine: machineadmin.FromProto(&p), listed: endpoint.Machine{Machine: &p, Region: of.Region}}
	m.Region = of.Region
	return m, nil
}

// reason says whether the machine is routable, or why not, and for how long that has applied.
func (m Machine) reason(nodes []overview.Node, region coverage.Entry) (because string, ageMS int64) {
	const later = "routable, but tried after the others: "
	var healthAgeMS int64
	if m.HealthSince > 0 {
		healthAgeMS = time.Since(time.UnixMilli(m.HealthSince)).Milliseconds()
	}
	switch {
	case m.FailsChecks():
		return m.Idle(), healthAgeMS
	case m.Idle() != "":
		return m.Idle(), 0
	case m.listed.Drained:
		return later + "its region is being drained", 0
	case m.Draining:
		return later + "its worker is being drained", 0
	case m.Unwritable:
		return later + evidence.WhyUnwritable, 0
	case m.Suspect:
		i := slices.IndexFunc(nodes, func(n overview.Node) bool { return n.Region == m.Region && n.Name == m.Worker })
		if i < 0 || nodes[i].State == "alive" {
			return later + "its node does not answer", 0
		}
		return later + "its node is " + nodes[i].State, nodes[i].StateAgeMS
	case m.Health == "warning":
		return later + "its health checks give a warning", healthAgeMS
	case m.SourceIsSilent():
		return later + machineadmin.WhyUnconfirmed, 0
	case m.Contested:
		return "routable, but contested: another worker runs it too", 0
	case !region.Covered():
		return "routable, according to its region's last answer", region.AgeMS
	}
	return "routable", 0
}

// chooseMachines marks the machines that get the traffic of a service, as proxies in a
// locality choose them, and puts them first in that order. It says why a routable machine gets
// none. An empty service means http, unless no machine has a port.
func (a *Answer) chooseMachines(locality, service string) {
	var all []endpoint.Machine
	a.Service = service
	for _, m := range a.Machines {
		if !m.Held {
			all = append(all, m.listed)
		}
		e, candidate := m.listed.Endpoint()
		if service == "" && candidate && len(e.Services) > 0 {
			a.Service = "http"
		}
	}
	selector := endpoint.Parse(a.Service)
	chosen, _ := endpoint.Choose(all, endpoint.Place{Locality: locality}, a.Service, a.Tag)
	places := map[[3]string]int{} // from 1
	owners := map[string]string{} // address and port → machine
	for i, m := range chosen {
		places[[3]string{m.Region, m.GetWorker(), m.GetId()}] = i + 1
		for _, socket := range sockets(m, selector) {
			owners[socket] = m.GetId()
		}
	}
	place := func(m Machine) int {
		return cmp.Or(places[[3]string{m.Region, m.Worker, m.ID}], len(chosen)+1)
	}
	for i := range a.Machines {
		m := &a.Machines[i]
		e, _ := m.listed.Endpoint()
		_, hasService := selector.Of(&e)
		m.Traffic = place(*m) <= len(chosen)
		switch {
		case m.Traffic && e.Terminating:
			m.Because += "; it is tried now, because no healthy machine is known to be reachable"
		case m.Traffic && e.Failing:
			m.Because += "; it is tried as a last resort, because no healthy machine is known to be reachable"
		case a.Tag != "" && !endpoint.HasTag(&e, a.Tag):
			m.Because, m.AgeMS, m.meantIdle = fmt.Sprintf("it does not have the tag %q", a.Tag), 0, true
		case m.Weightless(), m.Drained, m.Expired:
			m.meantIdle = true
		case m.Traffic || !m.Routable || m.IsRestored() || m.Held:
		case !hasService && a.Service != "":
			m.Because, m.AgeMS = "it has no service "+a.Service+onlyText(e.Services), 0
			m.lacksService = true
		default:
			socket := cmp.Or(sockets(m.listed, selector)...)
			m.Because, m.AgeMS = fmt.Sprintf("machine %s also uses %s, and takes precedence", owners[socket], socket), 0
		}
	}
	slices.SortStableFunc(a.Machines, func(x, y Machine) int { return place(x) - place(y) })
}

// applyPool replaces the traffic and the order of the machines by those at one edge.
func (a *Answer) applyPool(pool *poolview.Pool) {
	a.Pool = pool
	a.Warnings = append(a.Warnings, pool.Warnings...)
	places := map[[3]string]int{} // from 1
	for i, m := range pool.Machines {
		places[[3]string{m.Region, m.Worker, m.ID}] = i + 1
	}
	place := func(m Machine) int {
		return cmp.Or(places[[3]string{m.Region, m.Worker, m.ID}], len(pool.Machines)+1)
	}
	for i := range a.Machines {
		if m := &a.Machines[i]; place(*m) <= len(pool.Machines) {
			atEdge := pool.Machines[place(*m)-1]
			m.Traffic = atEdge.Listed
			m.Because = atEdge.Because
			m.probed = atEdge.Finding != ""
			m.backup = atEdge.Listed && atEdge.Share == 0
		}
	}
	slices.SortStableFunc(a.Machines, func(x, y Machine) int { return place(x) - place(y) })
	isForeignDatabase := func(m Machine) bool {
		e, _ := m.listed.Endpoint()
		return m.Traffic && m.Region != pool.Home && !routecheck.NeedsProxy(e)
	}
	if pool.Home != "" && slices.ContainsFunc(a.Machines, isForeignDatabase) {
		a.Warnings = append(a.Warnings, fmt.Sprintf("%[1]s speaks no HTTP, so if %[2]s has ever run it, containers get no machine of "+
			"another region for %[1]s.firebreak.internal; REGION.%[1]s.firebreak.internal leads there", a.App, pool.Home))
	}
}

// sockets returns a machine's addresses, with the port of the service if it has one.
func sockets(m endpoint.Machine, selector endpoint.Selector) (out []string) {
	e, _ := m.Endpoint()
	service, ok := selector.Of(&e)
	for addr := range endpoint.Addresses(&e) {
		if ok {
			out = append(out, netip.AddrPortFrom(addr, uint16(service.Port)).String())
		} else {
			out = append(out, addr.String())
		}
	}
	return out
}

// onlyText names the services that a machine has instead of the wanted one.
func onlyText(services []endpoint.Service) string {
	if len(services) == 0 {
		return ", and no other port"
	}
	var names []string
	for _, s := range services {
		names = append(names, endpoint.Format(s))
	}
	slices.Sort(names)
	return ", only " + strings.Join(slices.Compact(names), ", ")
}
