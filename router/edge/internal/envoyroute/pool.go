package envoyroute

import (
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

const foreignSuffix = ",foreign"

// ClusterOf returns the name of a pool's cluster: APP/SERVICE/PROTOCOL, perhaps with ",foreign". A Host
// follows the app as a tag would.
func ClusterOf(p backend.Pool) string {
	name := p.App
	if p.Host != "" {
		name += "+" + p.Host
	}
	name += "/" + p.Service + "/" + p.Protocol
	if p.SkipsHome {
		return name + foreignSuffix
	}
	return name
}

// PoolOf is the inverse of ClusterOf. It reports false for the names of other clusters.
func PoolOf(cluster string) (p backend.Pool, ok bool) {
	cluster, p.SkipsHome = strings.CutSuffix(cluster, foreignSuffix)
	p.App, cluster, _ = strings.Cut(cluster, "/")
	p.App, p.Host = endpoint.SplitTag(p.App)
	p.Service, p.Protocol, _ = strings.Cut(cluster, "/")
	return p, p.Protocol == endpoint.HTTP1 || p.Protocol == endpoint.H2C || p.Protocol == endpoint.HTTPS
}
