package finding

import (
	"net"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// Duplicates returns the function for facts.Config.Duplicates.
func Duplicates(m *gossip.Mesh) func() []*clusterv1.Duplicate {
	return func() (out []*clusterv1.Duplicate) {
		for _, d := range m.Duplicates() {
			holder, _, _ := net.SplitHostPort(d.Holder) // both are addresses of sockets
			refused, _, _ := net.SplitHostPort(d.Refused)
			out = append(out, &clusterv1.Duplicate{Node: string(d.Node), Addresses: []string{holder, refused}})
		}
		return out
	}
}
