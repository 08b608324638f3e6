package xds

import (
	"errors"
	"net/netip"
	"testing"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

func TestEndpointsAreEncodedAsByTheGeneratedTypes(t *testing.T) {
	const longest = "fdff:ffff:ffff:ffff:ffff:ffff:ffff:ffff"
	var ours, got, want endpointv3.LocalityLbEndpoints
	addEndpoint(&ours, endpoint.Target{Addr: netip.MustParseAddrPort("10.0.0.1:80"), Share: 1})
	addEndpoint(&ours, endpoint.Target{Addr: netip.MustParseAddrPort("[" + longest + "]:65535"), Share: 65535})
	encoded, err := proto.Marshal(&ours)
	err = errors.Join(err, proto.Unmarshal(encoded, &got), prototext.Unmarshal([]byte(`
		lb_endpoints {endpoint {address {socket_address {address: "10.0.0.1" port_value: 80}}} health_status: HEALTHY}
		lb_endpoints {
			endpoint {address {socket_address {address: "`+longest+`" port_value: 65535}}}
			health_status: HEALTHY load_balancing_weight {value: 65535}
		}`), &want))
	if err != nil || !proto.Equal(&got, &want) {
		t.Errorf("got %v and the error %v, want %v", &got, err, &want)
	}
}
