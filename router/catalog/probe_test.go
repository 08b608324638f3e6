package catalog_test

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// machineAt returns a machine of web at an address and port, on a worker of its own.
func machineAt(id, address string, nodeDown bool) *routerv1.WatchResponse {
	socket := netip.MustParseAddrPort(address)
	msg := machine(id)
	m := msg.GetMachine()
	m.Worker = "w-" + id
	m.Addresses = []string{socket.Addr().String()}
	m.Services = []*regionv1.Service{{Port: uint32(socket.Port())}}
	m.Suspect = nodeDown
	return msg
}

// openPort returns the address of a listener, which accepts nothing.
func openPort(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", nobody(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return listener.Addr().String()
}

// startObserved runs a catalog until the result is called, and passes the address of each probe to observe.
func startObserved(t *testing.T, cfg catalog.Config, observe func(address string)) (_ *catalog.Client, stop func()) {
	t.Helper()
	c, err := catalog.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	c.Watch("web")
	if cfg.ProbeMachines {
		c.OnProbe(observe)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := c.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return c, stop
}

// failingIn returns the ids of the machines that count as failing.
func failingIn(v catalog.View) (ids []string) {
	for _, e := range v.Candidates {
		if e.Failing {
			ids = append(ids, e.Machine)
		}
	}
	return ids
}

func TestOnlyUnconfirmedMachinesAreProbedAndOneThatRefusesFails(t *testing.T) {
	t.Parallel()
	confirmed := openPort(t)
	open := openPort(t)
	refusing := nobody(t)
	e := newEdge(t)
	r := e.router("r1",
		machineAt("open", open, true), machineAt("refusing", refusing, true), live, synced(true))
	var probed sync.Map
	cfg := catalog.Config{Routers: []string{r.addr}, TLS: e.tls(), ProbeMachines: true}
	c, stop := startObserved(t, cfg, func(address string) { probed.Store(address, true) })

	v := until(t, c, "a machine fails", func(v catalog.View) bool { return len(failingIn(v)) > 0 })
	if got := failingIn(v); !slices.Equal(got, []string{"refusing"}) {
		t.Errorf("the failing machines are %q, want only the one that refuses", got)
	}
	r.say(machineAt("confirmed", confirmed, false)) // until now, it could have been tried to reach the region
	r.say(machineAt("refusing", refusing, false))
	until(t, c, "its node's word ends that", func(v catalog.View) bool { return len(v.Endpoints) == 3 && failingIn(v) == nil })

	stop()
	for address, want := range map[string]bool{confirmed: false, open: true, refusing: true} {
		if _, got := probed.Load(address); got != want {
			t.Errorf("%s was probed: %v, want %v", address, got, want)
		}
	}
}

func TestACatalogWithAHomeProbesUnlessItIsToldNotTo(t *testing.T) {
	t.Parallel()
	open := openPort(t)
	e := newEdge(t)
	r := e.router("r1", machineAt("open", open, true), machineAt("refusing", nobody(t), true), live, synced(true))
	cfg := catalog.Config{Routers: []string{r.addr}, TLS: e.tls(), Home: "iad"}
	probing, _ := start(t, cfg)
	cfg.NoProbes = true
	other, _ := start(t, cfg)

	v := until(t, probing, "a machine fails", func(v catalog.View) bool { return len(failingIn(v)) > 0 })
	if got := failingIn(v); !slices.Equal(got, []string{"refusing"}) {
		t.Errorf("the failing machines are %q, want only the one that refuses", got)
	}
	if v := until(t, other, "it has both", func(v catalog.View) bool { return len(v.Endpoints) == 2 }); failingIn(v) != nil {
		t.Errorf("without probes, %q fail", failingIn(v))
	}
}
