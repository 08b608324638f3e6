package health_test

import (
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
)

// departedEnds is the expiry of the departed host's certificate.
var departedEnds = time.Unix(1_900_000_000, 0).UnixMilli()

// afterDeparture returns a router whose global node reports that a process has left.
func afterDeparture(t *testing.T, role, name string) *router {
	r := withIssuer(t)
	r.issuerLists(role, &globalv1.Host{Name: name, JoinedUnixMs: 1, Revoked: true, Left: true, CertificateEndsUnixMs: departedEnds})
	return r
}

// edgeWith returns a report of edge e1. A manually issued certificate has no issuing key.
func edgeWith(issuingKey string, ends int64) *routerv1.EdgeReport {
	facts := &clusterv1.Facts{Certificate: &clusterv1.Certificate{IssuingKey: issuingKey}}
	return &routerv1.EdgeReport{Name: "e1", Permanent: true, CertificateEndsUnixMs: ends, Facts: facts}
}

// lists runs a round, and reports whether a process is expected.
func (r *router) lists(name string) bool {
	return slices.ContainsFunc(r.round().Processes, func(p health.Process) bool { return p.Name == name })
}

func TestALateConnectionDoesNotUndoADeparture(t *testing.T) {
	r := afterDeparture(t, alarm.RoleEdge, "e1")
	edge := edgeWith("key", departedEnds)
	r.Departed("r1", edge, false)
	r.finds("")
	r.edges = []*routerv1.EdgeReport{edge} // the revocation has not arrived here
	if !r.lists("e1") {
		t.Error("a connected edge is hidden")
	}
	r.edges = nil
	r.Departed("r1", edge, false)
	r.finds("")
}

func TestADepartureDoesNotHideTheLossOfAnotherHostWithThatName(t *testing.T) {
	for name, c := range map[string]struct {
		departed string
		edge     *routerv1.EdgeReport
	}{
		"it joined later":         {alarm.RoleEdge, edgeWith("key", departedEnds+1000)},
		"it never joined":         {alarm.RoleEdge, edgeWith("", departedEnds-1000)},
		"it has a different role": {alarm.RoleRouter, edgeWith("key", departedEnds)},
	} {
		t.Run(name, func(t *testing.T) {
			r := afterDeparture(t, c.departed, "e1")
			r.Departed("r1", c.edge, false)
			r.finds("edge-gone e1")
		})
	}
}

func TestADepartedGlobalNodeStaysUntilItIsEvicted(t *testing.T) {
	r := afterDeparture(t, alarm.RoleGlobal, "g2")
	r.global.Members = append(r.global.Members, &globalv1.Member{Node: "g2", State: alarm.Dead})
	if !r.lists("g2") {
		t.Error("g2 is hidden, although its peer still waits for it")
	}
	r.global.Members = r.global.Members[:1]
	r.finds("")
}

func TestARouterPassesADepartureOnInItsRoster(t *testing.T) {
	r := afterDeparture(t, alarm.RoleEdge, "e1")
	other := newRouter(t, "r2")
	other.peer = r
	other.start(health.Target{Role: alarm.RoleRouter, Address: "r1:1"})
	r.Departed("r1", edgeWith("key", departedEnds), false)
	other.finds("edge-gone e1")
	r.round()
	if other.lists("e1") {
		t.Error("the other router still expects the edge")
	}
}
