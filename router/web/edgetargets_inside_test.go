package web

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func TestAnEdgeIsATargetAndCannotPoseAsANode(t *testing.T) {
	const never = "g1.edge.invalid:443"
	for reported, address := range map[string]string{
		"":                      "",
		"192.0.2.21:7703":       "192.0.2.21:7703",
		"[2001:db8::21]:7703":   "[2001:db8::21]:7703",
		"e1.example.com:7703":   "e1.example.com:7703",
		"192.0.2.1:7501":        never, // the node's
		"192.0.2.21":            never,
		"192.0.2.21:0":          never,
		"192.0.2.21:7703/other": never,
		"user@192.0.2.21:7703":  never,
		"[::]:7703":             never,
	} {
		got := edgeTargets(&overview.Fleet{
			Nodes: []overview.Node{{Role: "global", Name: "g1", GRPC: "192.0.2.1:7501"}},
			Edges: []overview.Edge{{Name: "g1", State: "unreachable", Metrics: reported}},
		})
		var want []target
		if address != "" {
			want = []target{{[]string{address}, map[string]string{"role": "edge", "node": "g1", "instance": "edge/g1", "__scheme__": "https"}}}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%q (-want +got):\n%s", reported, diff)
		}
	}
}
