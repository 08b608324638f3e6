//go:build integration

package join_test

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
)

func TestAnEdgeIsWarnedUntilItHasAHome(t *testing.T) {
	first := newFleet(t)
	for flag, want := range map[string]string{"--ttl=1h": "no home", "--region=ida": "has no region ida"} {
		r := exectest.Run(t, command("token", "create", "--role", "edge", flag))
		if r.Code != 0 || strings.Count(r.Out, "\n") != 1 || !strings.Contains(r.Err, want) {
			t.Errorf("%s: %v", flag, r)
		}
	}
	if out := operator(t, "region", "list"); strings.Contains(out, "ida") {
		t.Errorf("an edge's token has added a region:\n%s", out)
	}
	awaitStatus(t, "region iad h1")

	h := newHost(t, "e1")
	cfg := h.config(newToken(t, "--role", "edge"))
	cfg.Locality = "iad"
	if r := h.joinWith(cfg); !slices.EqualFunc(r.Warnings, []string{"no home", "locality iad"}, strings.Contains) {
		t.Errorf("join warns of %q", r.Warnings)
	}
	if strings.Contains(h.read("edge.toml"), "home =") {
		t.Error("edge.toml has a home, but the token has none")
	}
	awaitStatus(t, "edge e1: no home")

	h.edit("edge.toml", `locality = "iad"`, `home = ""`)
	if r := h.join(newToken(t, "--role", "edge", "--region", "iad")); r.Home != "iad" || !r.Changed || len(r.Warnings) > 0 {
		t.Errorf("%+v", r)
	}
	if out := awaitStatus(t, "edge iad e1"); strings.Contains(out, "warning") {
		t.Error(out)
	}
	_, err := join.Join(h.enter(), h.config(newToken(t, "--role", "edge", "--region", "ams")))
	wantError(t, err, "for the home ams", "says iad")

	h.edit("edge.toml", "\nrouters =", "\nfailover = ['odr']\nrouters =")
	h.systemctl("stop", config.RoleEdge)
	h.systemctl("start", config.RoleEdge)
	awaitStatus(t, "edge e1: the failover region odr")

	first.systemctl("stop", config.RoleRegion)
	silent, err := net.Listen("tcp", first.ip+":7401") // like a firewall, it never answers
	must(t, err)
	defer silent.Close()
	warnings := strings.Join(h.join(cfg.Token).Warnings, "\n")
	if !strings.Contains(warnings, "TCP port 7401 from this host to the home region's gateway") {
		t.Errorf("join does not name the blocked port:\n%s", warnings)
	}
}
