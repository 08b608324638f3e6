//go:build integration

package routes

import (
	"net"
	"net/netip"
	"testing"

	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func TestTraefik(t *testing.T) {
	w := newWorld(t, real.Config{NoCanary: true})
	w.publish(t, home, startMachine(t, "web", "", "shop."+plain, "*."+plain))
	w.publish(t, abroad, startMachine(t, "far", ""))
	resolver, err := loopback.Free()
	harness.Check(t, err)
	f := w.startFront(t, realproxy.Traefik, func(cfg *realproxy.Config) {
		ip, _, _ := net.SplitHostPort(resolver)
		cfg.Routes.Private = ip + cfg.Routes.HTTP
		cfg.Routes.Settings = t.TempDir()
		for pattern, text := range map[string]string{
			"shop." + plain + "+admin": "basicAuth: {usersFile: /no/such/file}",
			"list." + plain:            "- compress: {}",
			"login." + plain:           "compress: {}\nbasicAuth: {realm: '{{{x}}', users: ['a:b']}",
		} {
			writeFile(t, cfg.Routes.Settings, pattern+".yml", text)
		}
		cfg.Change = func(e *config.Edge) {
			e.Apps = nil
			e.DNS.PrivatePort = int(netip.MustParseAddrPort(resolver).Port())
		}
	})
	f.http.await(t, request{host: "shop." + plain}, "web")

	t.Run("NoOtherRouteServesTheURLsOfABrokenLogin", func(t *testing.T) {
		f.http.await(t, request{host: "login." + plain}, "401")
		harness.Check(t, f.http.check(request{host: "list." + plain}, "503"))
		harness.Check(t, f.http.check(request{host: "shop." + plain, target: "/admin/x"}, "503"))
		harness.Check(t, f.http.check(request{host: "shop." + plain, target: "/x/..%2Fadmin"}, "400", "404"))
	})
	t.Run("ALookupBringsAForeignAppToThePrivateListener", func(t *testing.T) {
		far := request{host: "far.firebreak.internal"}
		harness.Check(t, f.private.check(far, "503"))
		reply, _, err := (&dns.Client{Timeout: harness.Patience}).Exchange(new(dns.Msg).SetQuestion(far.host+".", dns.TypeA), resolver)
		if err != nil || len(reply.Answer) != 1 {
			t.Fatal(reply, err)
		}
		listener{address: reply.Answer[0].(*dns.A).A.String() + f.Routes.HTTP}.await(t, far, "far")
	})
}
