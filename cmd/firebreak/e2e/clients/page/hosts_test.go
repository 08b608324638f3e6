//go:build integration

package page

import (
	"time"

	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func (b *browser) showsHosts(now time.Time, checker string) {
	b.t.Helper()
	f := healthy(now, 1)
	f.HasMembers = true
	member := health.Membership{Token: "3f9a1c0b77de", JoinedMS: now.UnixMilli()}
	f.Nodes = []overview.Node{{Role: "region", Region: "iad", Name: "idle", GRPC: "192.0.2.1:7401", State: overview.Unstarted, Member: member}}
	f.Expired = []overview.Node{{Role: "region", Region: "iad", Name: "a-spot", State: "expired"}}
	b.open(cannedRouter(b.t, f, past{from: now, to: now}) + "/hosts")
	b.hasTexts("tbody tr", "idleunstartedregioniad192.0.2.1:74013f9a1c0b77de", "edge-1readyedge")
	b.hasTexts("[data-key=filter] a", "Show 1 expired host")
	b.click("[data-key=filter] a")
	b.hasTexts("tbody th", "idle", "edge-1", "a-spot")
	b.usable(checker)
	b.eval("document.querySelector('main input').focus()", nil)
	b.must("Input.insertText", map[string]any{"text": member.Token}, nil)
	b.hasTexts("tbody th", "idle")
}
