// Package routewire converts an edge's routes to and from the message with which it answers a router.
package routewire

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// maxBytes limits the routes and refusals of a message. A message over 4 MiB would end the edge's watch.
const maxBytes = 3 << 20

const maxReason = 32

// Encode returns the routes and refusals that a query selects.
func Encode(t *route.Table, q *routerv1.RouteQuery) *routerv1.RouteTable {
	out := &routerv1.RouteTable{}
	wildcard := route.WildcardOf(q.GetHost())
	selects := func(host string, apps ...string) bool {
		return !out.Truncated && (q.GetHost() == "" || host == q.GetHost() || host == wildcard) && (q.GetApp() == "" || slices.Contains(apps, q.GetApp()))
	}
	size := 0
	count := func(m proto.Message) {
		size += proto.Size(m) + 3 // its tag and length
		out.Truncated = size > maxBytes
	}
	for _, r := range t.Refusals() {
		if selects(r.Host, r.App, r.Holder.App) {
			m := encodeRefusal(r)
			out.Refused = append(out.Refused, m)
			count(m)
		}
	}
	for _, r := range t.All() {
		if selects(r.Host, r.App) {
			m := encodeRoute(r)
			out.Routes = append(out.Routes, m)
			count(m)
		}
	}
	return out
}

func encodeRoute(r route.Route) *routerv1.Route {
	m := &routerv1.Route{Route: r.Pattern.String(), App: r.App, Service: r.Service, Protocol: r.Protocol, Region: r.Region, Accepted: r.Accepted}
	m.SkipsHome = r.SkipsHome
	m.Moved = r.Moved
	if r.Vacant() {
		m.VacantSinceUnixMs = r.VacantSince.UnixMilli()
	}
	return m
}

func encodeRefusal(r route.Refusal) *routerv1.RefusedClaim {
	claim := route.Route{Pattern: r.Pattern, App: r.App, Service: r.Service, Protocol: r.Protocol, Region: r.Region}
	m := &routerv1.RefusedClaim{Claim: encodeRoute(claim), Reason: string(r.Reason), Decided: r.Decided}
	if r.Holder.App != "" {
		m.Holder = encodeRoute(r.Holder)
	}
	return m
}

// Decode checks a whole message, and returns its table. Its routes lack Since, LeftHome and Displaced.
func Decode(m *routerv1.RouteTable) (*route.Table, error) {
	var d decoder
	if m.GetHome() != "" {
		d.check(fleet.Region(m.GetHome()).Check())
	}
	for _, domain := range m.GetDomains() {
		_, err := route.ParseDomain(domain)
		d.check(err)
	}
	var routes []route.Route
	for _, r := range m.GetRoutes() {
		if routes = append(routes, d.route(r)); d.err != nil {
			return nil, d.err
		}
	}
	var refusals []route.Refusal
	for _, r := range m.GetRefused() {
		if refusals = append(refusals, d.refusal(r)); d.err != nil {
			return nil, d.err
		}
	}
	return route.NewTable(m.GetHome(), routes, refusals), d.err
}

// decoder keeps the first error.
type decoder struct{ err error }

func (d *decoder) check(err error) { d.err = cmp.Or(d.err, err) }

func (d *decoder) route(m *routerv1.Route) route.Route {
	label, err := route.ParseLabel(m.GetRoute() + "=" + m.GetService())
	d.check(cmp.Or(err, fleet.App(m.GetApp()).Check(), fleet.Region(m.GetRegion()).Check()))
	if !slices.Contains([]string{endpoint.HTTP1, endpoint.H2C, endpoint.HTTPS}, m.GetProtocol()) {
		d.check(fmt.Errorf("unknown protocol %.20q", m.GetProtocol()))
	}
	r := route.Route{Pattern: label.Pattern, App: m.GetApp(), Service: label.Service, Protocol: m.GetProtocol(), Region: m.GetRegion(), Accepted: m.GetAccepted()}
	r.SkipsHome = m.GetSkipsHome()
	r.Moved = m.GetMoved()
	if m.GetVacantSinceUnixMs() > 0 {
		r.VacantSince = time.UnixMilli(m.GetVacantSinceUnixMs()).UTC()
	}
	return r
}

func (d *decoder) refusal(m *routerv1.RefusedClaim) route.Refusal {
	r := d.route(m.GetClaim())
	claim := route.Claim{Label: route.Label{Pattern: r.Pattern, Service: r.Service}, Protocol: r.Protocol, App: r.App, Region: r.Region}
	out := route.Refusal{Claim: claim, Reason: route.Reason(m.GetReason()), Decided: m.GetDecided()}
	if len(m.GetReason()) > maxReason || strings.Trim(m.GetReason(), "abcdefghijklmnopqrstuvwxyz-") != "" {
		d.check(fmt.Errorf("invalid reason %.20q", m.GetReason()))
	}
	if m.GetHolder() != nil {
		out.Holder = d.route(m.GetHolder())
	}
	return out
}
