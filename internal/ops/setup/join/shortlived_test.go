//go:build integration

package join_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func TestAShortLivedHostMayRepeatAHostnameAndKeepsItsOwnName(t *testing.T) {
	first := newFleet(t)
	h := newHost(t, first.name)
	_, err := join.Enroll(h.enter(), h.config(newToken(t, "--region", "iad")))
	wantError(t, err, "already has the name", "'firebreak token create --region iad --short-lived'")

	spot := newToken(t, "--region", "iad", "--short-lived", "--uses", "1")
	e, err := join.Enroll(h.enter(), h.config(spot))
	must(t, err)
	name := e.File.Shared().Node
	if !fleet.IsShortLived(name) || !strings.HasPrefix(name, h.name) {
		t.Fatalf("it has joined as %s", name)
	}
	joinAgain := func(when string) {
		t.Helper()
		if r := h.join(spot); r.Name != name {
			t.Errorf("%s, its name is %s, want %s", when, r.Name, name)
		}
	}
	must(t, os.Remove(h.path("region.toml")))
	joinAgain("after a join that was killed")
	joinAgain("at the next boot")
	must(t, os.Remove(h.layout.Files(config.RoleRegion).Cert))
	joinAgain("without a usable certificate")
	if list := operator(t, "token", "list"); !strings.Contains(list, "region iad (short-lived)") {
		t.Errorf("token list:\n%s", list)
	}

	e, err = join.Enroll(h.enter(), h.config(newToken(t, "--role", "edge", "--short-lived")))
	must(t, err)
	if edge := e.File.(*config.Edge); !edge.ShortLived || !fleet.IsShortLived(edge.Node) {
		t.Errorf("the edge is not short-lived:\n%s", h.read("edge.toml"))
	}

	var notes string
	cfg := first.config(spot)
	cfg.Note = func(text string) { notes += text }
	if e, err := join.Enroll(first.enter(), cfg); err != nil || e.Changed || !strings.Contains(notes, "stays one") {
		t.Errorf("a permanent host: %+v, %v, %q", e, err, notes)
	}
}

func TestAStartUpScriptGoesOnWhenAnotherRegionHasTheAddressOfItsOnlySeed(t *testing.T) {
	newFleet(t)
	spot := newToken(t, "--region", "ams", "--short-lived")
	vanished := newHost(t, "web")
	vanished.join(spot)
	vanished.systemctl("stop", config.RoleRegion)
	stranger := newHost(t, "web")
	stranger.ip = vanished.ip
	stranger.join(newToken(t, "--region", "iad", "--short-lived"))

	h := newHost(t, "web")
	r, err := join.Join(h.enter(), h.config(spot))
	must(t, err)
	if r.Ready || r.Run != "" || len(r.Warnings) != 1 || !strings.Contains(r.Warnings[0], "none answers at "+vanished.ip) {
		t.Errorf("%+v", r)
	}
}

func TestAStartUpScriptJoinsWhenAGlobalNodeReturnsAfterItsTimeout(t *testing.T) {
	first := newFleet(t)
	made := newToken(t, "--region", "iad", "--short-lived")
	first.systemctl("stop", config.RoleGlobal)
	h := newHost(t, "web")
	cfg := h.config(made)
	cfg.Layout.Units = false // so that the short timeout need not cover the start of a process
	var notes string
	cfg.Note = func(text string) {
		if strings.Contains(text, "keeps trying") && !strings.Contains(notes, "keeps trying") {
			first.systemctl("start", config.RoleGlobal)
		}
		notes += text + "\n"
	}
	results, err := join.JoinUnattended(h.enter(), cfg, 5*time.Second)
	if err != nil || len(results) != 1 || !strings.Contains(notes, "no global node answers") {
		t.Errorf("got %+v, %v, after:\n%s", results, err, notes)
	}
}
