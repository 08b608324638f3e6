//go:build integration

package cli_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/region"
	workerdaemon "github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/router"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

func TestAProxyFindsSleepingMachinesAndGetsThemWhenTheyWake(t *testing.T) {
	f := newFleet(t)
	g, _ := f.Global("g1")
	operator := f.as(identity.Operator)
	sockets := map[string]string{}
	for _, name := range []string{"iad", "ams"} {
		addRegion(t, name+" --generation 1-0000000000000007", words("--node "+g.GRPC, operator...)...)
		sockets[name] = f.workerWith(name, name+"-1", func(c *region.Config) { c.Globals = []string{g.GRPC} }).socket
	}
	r, err := router.New(t.Context(), router.Config{
		Fleet: "acme", Node: "r1", Data: t.TempDir(), Identity: f.Source(identity.ID{Role: identity.Router, Name: "r1"}),
		GRPC: "127.0.0.1:0", HTTP: "127.0.0.1:0", Globals: []string{g.GRPC}, Version: "test",
	})
	if err != nil {
		t.Fatal(err)
	}
	f.Go(r.Run)
	atRouter := append(operator, "--router", r.Addresses().GRPC)
	prints := func(text, command string, flags ...string) {
		t.Helper()
		comesTo(t, func(o outcome) bool { return strings.Contains(o.out, text) }, words(command, flags...)...)
	}

	var listed atomic.Pointer[workerdaemon.Machine]
	list := func(state workerdaemon.State, addresses ...string) {
		listed.Store(&workerdaemon.Machine{ID: "m1", App: "web", State: state, Addresses: addresses, Services: []workerdaemon.Service{{Port: 80}}})
	}
	list(workerdaemon.Asleep)
	daemon, err := workerdaemon.New(workerdaemon.Config{Socket: sockets["iad"], Sources: []workerdaemon.Source{{
		Trusted: true,
		List: func(context.Context) ([]workerdaemon.Machine, error) {
			return []workerdaemon.Machine{*listed.Load()}, nil
		},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	f.Go(daemon.Run)
	once(t, ok, words("machine publish m2 --app web --state asleep --port 80 --socket "+sockets["ams"])...)

	files := f.Files(identity.ID{Fleet: "acme", Role: identity.Client, Name: "proxy"})
	c, err := catalog.New(catalog.Config{Routers: []string{r.Addresses().GRPC}, Cert: files.Cert, Key: files.Key, CA: files.CA, Home: "iad"})
	if err != nil {
		t.Fatal(err)
	}
	c.Watch("web")
	f.Go(c.Run)
	view := func() string {
		v, _ := c.Lookup("web")
		var parts []string
		for _, e := range v.Endpoints {
			parts = append(parts, e.Machine+" serves")
		}
		for _, e := range v.Asleep {
			parts = append(parts, fmt.Sprintf("%s sleeps on %s/%s", e.Machine, e.Region, e.Worker))
		}
		return strings.Join(parts, ", ")
	}
	const bothSleep = "m1 sleeps on iad/iad-1, m2 sleeps on ams/ams-1"
	routertest.Eventually(t, bothSleep, view)
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://web/", nil)
	if _, err := c.Transport().RoundTrip(request); !errors.Is(err, catalog.ErrAsleep) || !errors.Is(err, catalog.ErrUnavailable) {
		t.Errorf("a request gets %v", err)
	}
	prints("0 of 0 (2 asleep)", "app list", atRouter...)
	prints("0 of 2 machines of web get traffic; 2 asleep", "explain web", atRouter...)
	prints(" asleep ", "machine list --socket "+sockets["iad"])
	prints(`"stopping"`, "machine list --json --socket "+sockets["iad"])
	prints("which is asleep", "machine get m1 --socket "+sockets["iad"])

	list(workerdaemon.Running, "10.0.0.1")
	daemon.Changed()
	routertest.Eventually(t, "m1 serves, m2 sleeps on ams/ams-1", view)
	list(workerdaemon.Asleep)
	daemon.Changed()
	routertest.Eventually(t, bothSleep, view)
	once(t, ok, words("machine publish m2 --app web --address 10.0.0.2 --port 80 --socket "+sockets["ams"])...)
	routertest.Eventually(t, "m2 serves, m1 sleeps on iad/iad-1", view)
}
