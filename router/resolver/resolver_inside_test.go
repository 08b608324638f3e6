package resolver

import (
	"testing"

	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/serviceconfig"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// countingConn counts the updates of a client.
type countingConn struct {
	resolver.ClientConn
	updates int
}

func (c *countingConn) UpdateState(resolver.State) error {
	c.updates++
	return nil
}

func (*countingConn) ParseServiceConfig(string) *serviceconfig.ParseResult { return nil }

func TestOnlyAChangeOfItsPoolUpdatesAClient(t *testing.T) {
	conn := &countingConn{}
	r := &appResolver{catalog: &catalog.Client{}, conn: conn, service: endpoint.GRPC}
	machine := func(address, service string, weight uint16) catalog.Endpoint {
		return catalog.Endpoint{Addresses: []string{address}, Services: []catalog.Service{{Name: service, Port: 80}}, Weight: weight}
	}
	for i, step := range []struct {
		machines []catalog.Endpoint
		updates  int
	}{
		{[]catalog.Endpoint{machine("10.0.0.1", "grpc", 1)}, 1},
		{[]catalog.Endpoint{machine("10.0.0.1", "grpc", 1), machine("10.0.0.2", "admin", 1)}, 1},
		{[]catalog.Endpoint{machine("10.0.0.1", "grpc", 2)}, 2},
		{[]catalog.Endpoint{machine("10.0.0.3", "grpc", 2)}, 3},
	} {
		if r.tell(catalog.View{Candidates: step.machines}); conn.updates != step.updates {
			t.Errorf("step %d: %d updates, want %d", i, conn.updates, step.updates)
		}
	}
}
