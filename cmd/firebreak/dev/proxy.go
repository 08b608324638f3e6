package dev

import (
	"context"
	"net"
	"path/filepath"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/proxy"
	"github.com/firebreak-dev/firebreak/internal/lab/real"
)

// proxyAddress is where the proxy of --edge listens, if that is free.
const proxyAddress = "127.0.0.1:8080"

// startProxy starts the proxy of --edge with its edge, in the first region.
func (s *session) startProxy(ctx context.Context) error {
	kind := proxy.Kind(s.proxy)
	listen, err := real.FreeAddress(proxyAddress)
	if err != nil {
		return err
	}
	s.world.Hosts.HangUpStopped()
	s.proxyHost, err = proxy.Start(ctx, proxy.Config{
		Fleet: s.federation, Binary: s.binary, Dir: filepath.Join(s.federation.Dir(), "edge_host"), // no region has such a name
		Locality: string(s.federation.Plan().Spec.Regions[0]), MachinePort: s.world.Hosts.Port(), Proxies: map[proxy.Kind]string{kind: listen},
	})
	return err
}

// sayProxy prints where the proxy answers. Browsers send every name below localhost to this
// host.
func (s *session) sayProxy(app fleet.App) {
	_, port, _ := net.SplitHostPort(s.proxyHost.Addr(proxy.Kind(s.proxy)))
	dnsHost, dnsPort, _ := net.SplitHostPort(s.proxyHost.DNS)
	s.say.sayf("open app %s through %s in a browser: http://%s.localhost:%s/", app, s.proxy, app, port)
	s.say.sayf("  its files and those of its edge: %s", s.proxyHost.Dir)
	s.say.sayf("  ask the edge by DNS: dig @%s -p %s SRV %s.firebreak.internal", dnsHost, dnsPort, app)
}
