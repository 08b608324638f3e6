package session

import (
	"context"
	"net"
	"path/filepath"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

const (
	proxyAddress = "127.0.0.1:8080" // where the proxy of --edge listens, if that is free
	drainFor     = 10 * time.Second // how long a stopped machine still answers that proxy
)

// startProxy starts the proxy of --edge with its edge, in the first region.
func (s *session) startProxy(ctx context.Context) error {
	kind := s.Proxy
	listen, err := real.FreeAddress(proxyAddress)
	if err != nil {
		return err
	}
	s.world.Hosts.Drain(drainFor)
	s.proxyHost, err = realproxy.Start(ctx, realproxy.Config{
		Fleet: s.fleet, Binary: s.binary, Dir: filepath.Join(s.fleet.Dir(), "edge_host"), // no region has this name
		Home: string(s.fleet.Plan().Spec.Regions[0]), Proxies: map[realproxy.Kind]string{kind: listen},
	})
	return err
}

// sayProxy prints where the proxy answers, once it has a machine of the app. Browsers send every
// name below localhost to this host.
func (s *session) sayProxy(ctx context.Context, app fleet.App) {
	address := s.proxyHost.Addr(s.Proxy)
	_, port, _ := net.SplitHostPort(address)
	dnsHost, dnsPort, _ := net.SplitHostPort(s.proxyHost.DNS)
	s.say.sayf("%s listens on %s; the files of the proxy and its edge are in %s", s.Proxy, address, s.proxyHost.Dir)
	for {
		if _, err := judge.Get(ctx, address, app); err == nil {
			break
		}
		if backoff.Wait(ctx, 200*time.Millisecond) != nil {
			return
		}
	}
	s.say.sayf("query the edge's DNS server: dig @%s -p %s SRV %s.firebreak.internal", dnsHost, dnsPort, app)
	s.say.sayf("open app %s through %s in a browser: http://%s.localhost:%s/", app, s.Proxy, app, port)
}
