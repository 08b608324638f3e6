//go:build integration

package nameserver

import (
	"net/netip"
	"testing"

	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

func TestItAnswersOnIPv6(t *testing.T) {
	f := start(t, unlimited)
	var err error
	if f.server, err = Open(Config{Listen: netip.MustParseAddrPort("[::1]:0"), Domain: "fleet.test", Rate: unlimited, Catalog: f.catalog}); err != nil {
		need.Missing(t, "IPv6 on loopback: %v", err)
	}
	routertest.Run(t, f.server.Run)
	f.Set("web", healthy("iad", "a", "10.0.0.1"))
	for range 2 { // the first question waits, the second does not
		f.await("web", dns.TypeA, "NOERROR 10.0.0.1")
	}
}
