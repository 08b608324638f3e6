//go:build integration

package wrongapp

import (
	"net/netip"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// publish does what `firebreak machine publish` does.
func (h *host) publish(r route, protocol string) {
	m := &regionv1.Machine{
		Id: r.machine, App: r.app, State: regionv1.MachineState_MACHINE_STATE_STARTED, Metadata: `{"firebreak":{"fixed":true}}`,
		Addresses: []string{r.socket.Addr().String()}, Services: []*regionv1.Service{{Port: uint32(r.socket.Port()), Protocol: protocol}},
	}
	_, err := h.node.Publish(h.life.t.Context(), &regionv1.PublishRequest{Machines: []*regionv1.Machine{m}}, grpc.WaitForReady(true))
	harness.Check(h.life.t, err)
}

func (h *host) withdraw(r route) {
	_, err := h.node.Withdraw(h.life.t.Context(), &regionv1.WithdrawRequest{Ids: []string{r.machine}}, grpc.WaitForReady(true))
	harness.Check(h.life.t, err)
}

// tellByHand is the operator, who tells the running nodes of the machines that have no source. A machine
// that has moved keeps its id, so the withdrawals come first.
func (l *life) tellByHand() {
	for _, c := range l.claims {
		if c.isByHand() && c.host.node != nil && c.ended && !c.withdrawn {
			c.host.withdraw(c.route)
			c.withdrawn = true
		}
	}
	for _, c := range l.claims {
		if c.isByHand() && c.host.node != nil && !c.ended && !c.published {
			c.host.publish(c.route, "")
			c.published = true
		}
	}
}

// awaitMarkers returns once the catalogs have a new machine of each app from each running node. So nothing
// that these nodes have said before is still on its way. A marker has a UDP port, which nobody probes.
func (l *life) awaitMarkers() {
	markers := map[route]*host{}
	for _, h := range l.hosts {
		for i, app := range lifeApps {
			if h.node != nil {
				r := route{app, l.newName("marker"), netip.AddrPortFrom(h.grpc.Addr(), uint16(1+i))}
				h.publish(r, "udp")
				markers[r] = h
			}
		}
	}
	for r := range markers {
		l.witness.keeps(r)
	}
	for r, h := range markers {
		l.witness.release(r)
		h.withdraw(r)
	}
}
