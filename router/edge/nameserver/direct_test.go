package nameserver

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routecheck"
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
		if got := routecheck.NeedsProxy(e); got != want {
			t.Errorf("%s: needs the proxy: %v", services, got)
		}
	}
}

var (
	redis       = routertest.Serving(&regionv1.Service{Name: "http", Protocol: "redis", Port: 6379})
	redisAtHome = healthy("iad", "a", "10.0.0.1", redis)
	redisAbroad = healthy("ams", "b", "10.1.0.1", redis)
)

const (
	toProxy  = "NOERROR 127.0.0.1 for 60s"
	toHome   = "NOERROR 10.0.0.1 for 1s"
	toAbroad = "NOERROR 10.1.0.1 for 1s"
)

// startAtHome starts the resolver of an edge in iad, with a new catalog.
func (f *fixture) startAtHome(dir string) (stop func()) {
	var stopCatalog func()
	f.catalog, stopCatalog = f.Catalog(catalog.Config{Home: "iad", AllApps: true})
	stopServer := f.serve(&Resolver{Delivered: func(context.Context) {}, Dir: dir, ResolvConf: os.DevNull})
	return func() {
		stopServer()
		stopCatalog()
	}
}

// run replaces the machines of an app, and waits until the catalog shows that.
func (f *fixture) run(app string, machines ...routertest.Machine) {
	f.t.Helper()
	f.Set(app, machines...)
	routertest.Eventually(f.t, fmt.Sprint(len(machines), true), func() string {
		view, _ := f.catalog.Get(f.t.Context(), app)
		return fmt.Sprint(len(view.Candidates), view.Covered)
	})
}

// leads asks once for the addresses of a name.
func (f *fixture) leads(name, want string) {
	f.t.Helper()
	reply, _ := f.send("udp", packed(f.t, question(name+".firebreak.internal.", dns.TypeA)))
	got := dns.RcodeToString[reply.Rcode]
	for _, rr := range reply.Answer {
		got += fmt.Sprintf(" %v for %ds", rr.(*dns.A).A, rr.Header().Ttl)
	}
	if got != want {
		f.t.Errorf("%s: got %s, want %s", name, got, want)
	}
}

func TestADatabasesNameLeadsToItsMachinesAndTheHomeDecides(t *testing.T) {
	f := &fixture{Router: routertest.Start(t), t: t}
	f.startAtHome("")
	failing := healthy("iad", "a", "10.0.0.1", redis, routertest.Failing)
	web := healthy("iad", "web", "10.0.0.2")
	odd := healthy("ams", "odd", "10.1.0.2", routertest.Serving(&regionv1.Service{Name: "http", Protocol: "redis", Port: 32768}))
	for app, c := range map[string]struct {
		machines []routertest.Machine
		want     string
	}{
		"stays-home":    {[]routertest.Machine{redisAtHome, redisAbroad, odd}, toHome},
		"only-abroad":   {[]routertest.Machine{redisAbroad}, toAbroad},
		"fails-at-home": {[]routertest.Machine{failing, redisAbroad}, toHome},
		"odd-at-home":   {[]routertest.Machine{web, redisAtHome}, toProxy},
		"odd-abroad":    {[]routertest.Machine{web, redisAbroad}, toProxy},
		"mixed-abroad":  {[]routertest.Machine{redisAbroad, odd}, toProxy},
		"still-to-come": {nil, "NOERROR 127.0.0.1 for 1s"},
	} {
		f.run(app, c.machines...)
		f.leads(app, c.want)
	}
	f.leads("ams.stays-home", toAbroad)
	f.leads("ams.odd-abroad", toAbroad)
	f.leads("iad.only-abroad", "NXDOMAIN")

	f.run("odd-abroad", redisAbroad) // the home's HTTP machine restarts
	f.leads("odd-abroad", toProxy)
	f.run("odd-abroad", redisAtHome, redisAbroad) // it gets its label
	f.leads("odd-abroad", toHome)
}

func TestADatabasesNameMovesOnlyOnPurpose(t *testing.T) {
	f := &fixture{Router: routertest.Start(t), t: t}
	dir := t.TempDir()
	file := filepath.Join(dir, calledFile)
	stop := f.startAtHome(dir)
	f.run("redis", redisAtHome, redisAbroad) // nobody looks it up
	routertest.Eventually(t, "redis=direct\n", func() string {
		text, _ := os.ReadFile(file)
		return string(text)
	})
	f.run("redis", redisAbroad)
	f.leads("redis", "NXDOMAIN")
	f.run("redis")
	f.server.names.(*resolver).called.sweep(time.Now().Add(400 * keepCalledFor))
	f.leads("redis", "NXDOMAIN")
	stop()

	stop = f.startAtHome(dir)
	f.run("redis", redisAbroad)
	f.leads("redis", "NXDOMAIN")
	f.leads("ams.redis", toAbroad)
	stop()

	if out, err := exec.Command("sed", "-i", "/^redis=/d", file).CombinedOutput(); err != nil { // as in the manual
		t.Fatal(err, string(out))
	}
	f.startAtHome(dir)
	f.run("redis", redisAbroad)
	f.leads("redis", toAbroad)
}

func TestANewEdgeGivesNoForeignDatabaseBeforeItHasHeardItsHome(t *testing.T) {
	f := &fixture{Router: routertest.Start(t), t: t}
	f.Silence("iad")
	f.Set("redis", redisAbroad)
	f.startAtHome("")
	routertest.Eventually(t, 1, func() int {
		view, _ := f.catalog.Get(t.Context(), "redis")
		return len(view.Candidates)
	})
	f.leads("redis", "SERVFAIL")
	f.leads("ams.redis", toAbroad)
}

func TestALargeDatabaseHasOtherMachinesForEachKindOfName(t *testing.T) {
	f := &fixture{Router: routertest.Start(t), t: t}
	f.startAtHome("")
	machines := []routertest.Machine{redisAbroad}
	for i := range fewMachines {
		machines = append(machines, healthy("iad", fmt.Sprint("m", i), "10.0.0.1", routertest.Failing,
			routertest.Serving(&regionv1.Service{Name: "http", Protocol: "redis", Port: uint32(7000 + i)})))
	}
	f.run("redis", machines...)
	f.leads("ams.redis", toAbroad)
	f.leads("redis", toHome)
}
