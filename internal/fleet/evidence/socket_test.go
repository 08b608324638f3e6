package evidence_test

import (
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestOnlyUDPIsAnotherSocketAtTheSamePort(t *testing.T) {
	sockets := evidence.SocketsOf(&regionv1.Machine{
		Addresses: []string{"10.0.0.1", "10.0.0.2"},
		Services:  []*regionv1.Service{{Port: 80, Protocol: "http"}, {Port: 53, Protocol: "UDP"}},
	})
	for s, want := range map[evidence.Socket]bool{
		evidence.NewSocket("10.0.0.1", 80, "tcp"): true,
		evidence.NewSocket("10.0.0.2", 53, "udp"): true,
		evidence.NewSocket("10.0.0.1", 80, "udp"): false,
		evidence.NewSocket("10.0.0.1", 53, ""):    false,
		evidence.NewSocket("10.0.0.3", 80, "tcp"): false,
	} {
		if got := slices.Contains(sockets, s); got != want {
			t.Errorf("the machine has %v: %t, want %t", s, got, want)
		}
	}
}
