//go:build integration

package guide

import "testing"

// A reader of these pages has a daemon and a proxy of their own, and has installed the package.
var platformPages = []page{
	twoRegions,
	{name: "worker-daemon.md", means: []string{ // the test has built them
		"CGO_ENABLED=0 go build -o bin/ ./deploy/examples/workerd ./deploy/examples/proxy",
		"install -D -t bin /run/guide/bin/workerd /run/guide/bin/proxy",
	}},
	{name: "route.md"},
	{name: "own-failover.md", means: []string{ // a router may hear of the failed check later than the proxy
		"firebreak explain web --edge proxy-1\n", awaited("firebreak explain web --edge proxy-1", asShown),
	}, after: "ssh root@edge-1 firebreak leave"},
}

func TestThePathForAPlatformLeadsToAFailover(t *testing.T) {
	onHosts(t, "global-1", platformPages)
}
