package overview

import (
	"fmt"
	"testing"
)

func TestProcessesWithOneNameAndAddressAreOneHost(t *testing.T) {
	f := &Fleet{
		Nodes: []Node{
			{Role: "region", Region: "fra", Name: "a", GRPC: "192.0.2.1:1"},
			{Role: "region", Region: "iad", Name: "a", GRPC: "192.0.2.2:1"},
			{Role: "global", Name: "a", GRPC: "192.0.2.2:2"},
			{Role: "router", Name: "b", GRPC: "192.0.2.2:3"},
		},
		Edges: []Edge{{Name: "a", Home: "iad"}},
	}
	var got []any
	for _, h := range f.Hosts("", false).Hosts {
		got = append(got, h.Name, h.Address, len(h.Roles))
	}
	if want := "[a 192.0.2.1 1 a 192.0.2.2 3 b 192.0.2.2 1]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}
