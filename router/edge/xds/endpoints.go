package xds

import (
	"math"
	"strconv"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

// overprovisioning makes Envoy use a priority alone while one of 100 machines in it works. By
// default, the next priority gets a share once three of ten are ejected. The weights already
// spill traffic to other regions.
const overprovisioning = 100 * 100 // percent

// locality identifies a group of endpoints.
type locality struct {
	priority        uint32
	region, subZone string
}

// endpoints returns the machines of a cluster that may get traffic. Each rank is a priority, and
// each region a locality. None is marked as unhealthy: in a panic, Envoy would use it all the same.
//
// Envoy shares the load by the weights of endpoints. A gRPC client shares it by the weights of
// localities, and evenly within each. So it gets a locality for each region and weight.
func (c *client) endpoints(name string, backends []endpoint.Target) *endpointv3.ClusterLoadAssignment {
	// Both refuse all endpoints if the sum of their weights has more than 32 bits.
	backends = endpoint.Scale(backends, 1, uint16(min(math.MaxUint16, math.MaxUint32/uint64(max(1, len(backends))))))
	out := &endpointv3.ClusterLoadAssignment{
		ClusterName: name,
		Policy: &endpointv3.ClusterLoadAssignment_Policy{
			OverprovisioningFactor: wrapperspb.UInt32(overprovisioning),
		},
	}
	groups := map[locality]*endpointv3.LocalityLbEndpoints{}
	priority := uint32(0) // gRPC refuses a gap between priorities
	for i, b := range backends {
		if i > 0 && b.Rank != backends[i-1].Rank {
			priority++
		}
		at := locality{priority: priority, region: b.Region}
		if c.isLibrary.Load() && b.Weight > 1 {
			at.subZone = "weight-" + strconv.Itoa(int(b.Weight))
		}
		group := groups[at]
		if group == nil {
			group = &endpointv3.LocalityLbEndpoints{
				Locality: &corev3.Locality{Region: at.region, SubZone: at.subZone},
				Priority: priority, LoadBalancingWeight: wrapperspb.UInt32(0),
			}
			groups[at], out.Endpoints = group, append(out.Endpoints, group)
		}
		group.LoadBalancingWeight.Value += uint32(b.Share)
		addEndpoint(group, b)
	}
	return out
}
