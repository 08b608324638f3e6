package health_test

import (
	"strings"
	"testing"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func edgeAt(address string, started int64) *routerv1.EdgeReport {
	return &routerv1.EdgeReport{Name: "e1", Permanent: true, Instance: &clusterv1.Instance{Address: address, StartedUnixMs: started}}
}

func TestOnlyTwoProcessesThatBothLastAreDuplicates(t *testing.T) {
	r := newRouter(t, "r1")
	connected := func(seconds int, edges ...*routerv1.EdgeReport) {
		t.Helper()
		r.edges = edges
		for range seconds {
			r.finds("")
		}
	}
	connected(60, edgeAt("10.0.0.1", 1), edgeAt("10.0.1.1", 1)) // one process with two addresses
	connected(20, edgeAt("10.0.0.1", 1), edgeAt("10.0.0.2", 2)) // a power cut, and a new address
	connected(20, edgeAt("10.0.0.2", 2), edgeAt("10.0.0.3", 3)) // and another
	connected(30, edgeAt("10.0.0.3", 3), edgeAt("10.0.0.4", 4))
	r.finds("name-duplicate e1")
	if got := r.round().Troubles[0].Text; !strings.Contains(got, "10.0.0.3 and 10.0.0.4") {
		t.Errorf("the alarm lacks an address: %s", got)
	}
	connected(1, edgeAt("10.0.0.3", 3))
}
