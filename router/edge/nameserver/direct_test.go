package nameserver

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

func TestOnlyADeclaredProtocolOnAFixedPortBypassesTheProxy(t *testing.T) {
	for services, want := range map[string]bool{
		"http redis 6379":                       false,
		"db Postgres 32767":                     false,
		"http amqp 5672, tcp-15672 tcp 40000":   false,
		"http redis 32768":                      true,
		"http tcp 6379":                         true,
		"dns udp 53":                            true,
		"http HTTP/1.1 80":                      true,
		"http websocket 80":                     true,
		"http htpp 80":                          true,
		"http tcp 80, mail smtp 25":             true,
		"http amqp 5672, admin https 15671":     true,
		"http redis 40000, tcp-16379 tcp 16379": true,
	} {
		var e catalog.Endpoint
		for text := range strings.SplitSeq(services, ",") {
			var s endpoint.Service
			if _, err := fmt.Sscan(text, &s.Name, &s.Protocol, &s.Port); err != nil {
				t.Fatal(err)
			}
			e.Services = append(e.Services, s)
		}
		if got := needsProxy(e); got != want {
			t.Errorf("%s: needs the proxy: %v", services, got)
		}
	}
}

func TestADatabasesNameLeadsToItsMachinesAndTheHomeDecides(t *testing.T) {
	f := &fixture{Router: routertest.Start(t), t: t}
	f.catalog, _ = f.Catalog(catalog.Config{Home: "iad"})
	f.serve(&Resolver{Delivered: func(context.Context) {}, ResolvConf: os.DevNull})
	redis := routertest.Serving(&regionv1.Service{Name: "http", Protocol: "redis", Port: 6379})
	picked := routertest.Serving(&regionv1.Service{Name: "http", Protocol: "redis", Port: 32768})
	home := healthy("iad", "a", "10.0.0.1", redis)
	failing := healthy("iad", "a", "10.0.0.1", redis, routertest.Failing)
	web := healthy("iad", "web", "10.0.0.2")
	abroad := healthy("ams", "b", "10.1.0.1", redis)
	odd := healthy("ams", "odd", "10.1.0.2", picked)

	// set changes an app, and waits until the catalog shows that.
	set := func(app string, machines ...routertest.Machine) {
		f.Set(app, machines...)
		routertest.Eventually(t, len(machines), func() int {
			view, _ := f.catalog.Get(t.Context(), app)
			return len(view.Candidates)
		})
	}
	check := func(name, want string) {
		t.Helper()
		routertest.Eventually(t, name+": "+want, func() string { // a denial is SERVFAIL until all regions are covered
			reply, _ := f.send("udp", packed(t, question(name+".firebreak.internal.", dns.TypeA)))
			got := name + ": " + dns.RcodeToString[reply.Rcode]
			for _, rr := range reply.Answer {
				got += fmt.Sprintf(" %v for %ds", rr.(*dns.A).A, rr.Header().Ttl)
			}
			return got
		})
	}
	const proxy = "NOERROR 127.0.0.1 for 60s"
	for app, c := range map[string]struct {
		machines []routertest.Machine
		want     string
	}{
		"stays-home":    {[]routertest.Machine{home, abroad, odd}, "NOERROR 10.0.0.1 for 1s"},
		"only-abroad":   {[]routertest.Machine{abroad}, "NOERROR 10.1.0.1 for 1s"},
		"fails-over":    {[]routertest.Machine{failing, abroad, odd}, "NOERROR 10.1.0.1 for 1s"},
		"odd-at-home":   {[]routertest.Machine{web, home}, proxy},
		"odd-abroad":    {[]routertest.Machine{web, abroad}, proxy},
		"mixed-abroad":  {[]routertest.Machine{abroad, odd}, proxy},
		"still-to-come": {nil, "NOERROR 127.0.0.1 for 1s"},
	} {
		set(app, c.machines...)
		check(app, c.want)
	}
	check("ams.stays-home", "NOERROR 10.1.0.1 for 1s")
	check("iad.only-abroad", "NXDOMAIN")
	check("ams.odd-abroad", "NXDOMAIN")

	set("odd-abroad", abroad) // the home's HTTP machine restarts
	check("odd-abroad", proxy)
	view, _ := f.catalog.Lookup("odd-abroad")
	if _, direct := f.server.names.(*resolver).directView(&exchange{}, "odd-abroad", appView{View: view}, time.Now().Add(2*keepCalledFor)); !direct {
		t.Error("an app that has left the home for two days still leads to the proxy")
	}
	set("odd-abroad", home, abroad) // it gets its label
	check("odd-abroad", "NOERROR 10.0.0.1 for 1s")
}
