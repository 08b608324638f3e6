package xds

import (
	"maps"
	"slices"
	"strconv"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/zeebo/xxh3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/firebreak-dev/firebreak/router/edge/internal/envoyroute"
)

const (
	routeType    = "type.googleapis.com/envoy.config.route.v3.RouteConfiguration"
	routesPlural = "routes"
)

// rds is what a client wants and has of the route configurations. Not safe for concurrent use.
type rds struct {
	stream  stream
	counter prometheus.Counter // of responses

	hadVersion bool              // the client has routes from an earlier stream
	hashes     map[string]uint64 // of each configuration that it wants; zero if it may lack that

	responses int
	nonce     string // of the last response; empty once the client has replied
	isTrial   bool   // the last response was a trial of settings
}

// setNames takes the names of a request, and reports whether they have changed.
func (r *rds) setNames(req *discoveryv3.DiscoveryRequest) bool {
	r.hadVersion = r.hadVersion || r.responses == 0 && req.GetVersionInfo() != ""
	before := r.hashes
	r.hashes = map[string]uint64{}
	for _, name := range []string{envoyroute.Public, envoyroute.PublicInner, envoyroute.Private, envoyroute.PrivateInner, envoyroute.Trial} {
		if slices.Contains(req.GetResourceNames(), name) {
			r.hashes[name] = before[name]
		}
	}
	return !maps.Equal(before, r.hashes)
}

func (r *rds) wants(name string) bool {
	_, wanted := r.hashes[name]
	return wanted
}

// forget makes the next call of sendChanged send everything.
func (r *rds) forget() {
	for name := range r.hashes {
		r.hashes[name] = 0
	}
}

// sendChanged sends the configurations that the client lacks, and reports whether there were any.
func (r *rds) sendChanged(build func(name string) proto.Message) (bool, error) {
	var changed []*anypb.Any
	for _, name := range slices.Sorted(maps.Keys(r.hashes)) {
		body := &anypb.Any{}
		if err := anypb.MarshalFrom(body, build(name), proto.MarshalOptions{Deterministic: true}); err != nil {
			return false, err
		}
		if hash := xxh3.Hash(body.GetValue()); hash != r.hashes[name] {
			r.hashes[name] = hash
			changed = append(changed, body)
		}
	}
	if len(changed) == 0 {
		return false, nil
	}
	r.isTrial = false
	return true, r.send(changed...)
}

func (r *rds) sendTrial(trial proto.Message) error {
	r.isTrial = true
	r.hashes[envoyroute.Trial] = 0 // replace it afterwards, because Envoy does not check the same configuration twice
	return r.send(packed(trial))
}

func (r *rds) send(resources ...*anypb.Any) error {
	r.counter.Inc()
	r.responses++
	r.nonce = strconv.Itoa(r.responses)
	return r.stream.Send(&discoveryv3.DiscoveryResponse{TypeUrl: routeType, VersionInfo: r.nonce, Nonce: r.nonce, Resources: resources})
}
