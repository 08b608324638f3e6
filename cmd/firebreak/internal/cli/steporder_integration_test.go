//go:build integration

package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// hostsReturnToASnapshot needs a fleet of its own.
func hostsReturnToASnapshot(t *testing.T, shared *stage) {
	f := newFleet(t)
	g, stopGlobal := f.Global("g1")
	router, stopRouter := f.Router("r1", g.GRPC)
	served := &served{fleet: f, global: g.GRPC, flags: append([]string{"--router", router}, f.as(identity.Operator)...)}
	s := &scene{fleet: f, global: g.GRPC, router: router, region: "ams", me: served.person(), hosts: map[string]*host{}, stage: shared}
	s.me.awaitGlobal()
	s.list()
	s.host("w1").start().listed().does("publish m1 --app web --address 10.0.0.1 --port 80")

	files := f.Files(identity.ID{Fleet: "acme", Role: identity.Client, Name: "proxy"})
	cfg := catalog.Config{Routers: []string{router}, Home: "ams", Dir: t.TempDir(), Cert: files.Cert, Key: files.Key, CA: files.CA}
	var proxy *catalog.Client
	startProxy := func() (stop func()) {
		var err error
		if proxy, err = catalog.New(cfg); err != nil {
			t.Fatal(err)
		}
		proxy.Watch("web")
		return f.Go(proxy.Run)
	}
	awaitDrained := func(want bool) {
		t.Helper()
		eventually(t, "the proxy follows the last order", func() bool {
			view, _ := proxy.Lookup("web")
			return len(view.Endpoints) == 1 && view.Endpoints[0].Suspect == want
		})
		s.polls([]string{"status"}, func(o outcome) bool {
			first, _, _ := strings.Cut(o.out, "\n")
			return first != "" && strings.Contains(first, "Drained: region ams.") == want
		})
	}
	restartGlobalAfterCopy := func(from, to string) {
		stopGlobal()
		if err := os.RemoveAll(to); err != nil {
			t.Fatal(err)
		}
		if err := os.CopyFS(to, os.DirFS(from)); err != nil {
			t.Fatal(err)
		}
		_, stopGlobal = f.GlobalAt(g.GRPC, "g1")
		s.me.awaitGlobal()
	}
	orders := func(lines ...string) {
		t.Helper()
		for _, line := range lines {
			s.me.acts(ok, words(line+" --node "+g.GRPC)...)
		}
	}

	stopProxy := startProxy()
	orders("region set ams --home-only", "region drain ams")
	awaitDrained(true)
	data := filepath.Join(f.Dir, "g1")
	snapshot := filepath.Join(t.TempDir(), "g1")
	restartGlobalAfterCopy(data, snapshot)
	orders("region set ams --home-only=false", "region undrain ams")
	awaitDrained(false)

	// The router has the later orders.
	restartGlobalAfterCopy(snapshot, data)
	s.showsWith(alarm.DrainOrderLost, "was to undrain it", "status")
	s.shows(alarm.SettingLost)
	awaitDrained(false)

	// Only the proxy's file has them.
	stopProxy()
	stopRouter()
	f.RouterAt(router, t.TempDir(), "r1", g.GRPC)
	startProxy()
	lost := s.shows(alarm.DrainOrderLost)
	awaitDrained(false)
	lost.run(0, "no longer being drained").ends()
	s.shows(alarm.SettingLost).run(0, "open to the edges of all regions").ends()

	orders("region drain ams")
	awaitDrained(true)
}
