package xds

import (
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

// addEndpoint adds an encoded LbEndpoint to a group, so its field LbEndpoints stays empty. Each change
// encodes all machines of an app, and the generated types take five times as long.
func addEndpoint(group *endpointv3.LocalityLbEndpoints, t endpoint.Target) {
	var room [6][80]byte
	socket := appendBytes(room[0][:0], 2, t.Addr.Addr().AppendTo(room[1][:0])) // SocketAddress.address
	socket = appendNumber(socket, 3, uint64(t.Addr.Port()))                    // SocketAddress.port_value
	address := appendBytes(room[2][:0], 1, socket)                             // Address.socket_address
	host := appendBytes(room[3][:0], 1, address)                               // Endpoint.address
	e := appendBytes(room[4][:0], 1, host)                                     // LbEndpoint.endpoint
	e = appendNumber(e, 2, uint64(corev3.HealthStatus_HEALTHY))                // LbEndpoint.health_status
	if t.Share > 1 {
		e = appendBytes(e, 4, appendNumber(room[5][:0], 1, uint64(t.Share))) // LbEndpoint.load_balancing_weight
	}
	fields := group.ProtoReflect()
	fields.SetUnknown(appendBytes(fields.GetUnknown(), 2, e)) // LocalityLbEndpoints.lb_endpoints
}

func appendBytes(out []byte, field protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(out, field, protowire.BytesType), value)
}

func appendNumber(out []byte, field protowire.Number, value uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(out, field, protowire.VarintType), value)
}
