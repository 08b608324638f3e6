//go:build integration

package join_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/bootstrap"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func TestAllRolesJoinOneHostAndLeaveAgain(t *testing.T) {
	newFleet(t)
	h := newHost(t, "h2")
	region := newToken(t, "--region", "iad", "--uses", "1")
	busy, err := net.Listen("tcp", h.ip+":7401")
	must(t, err)
	_, err = join.Join(h.enter(), h.config(region))
	wantError(t, err, "another program", "TCP port 7401")
	busy.Close()
	for _, made := range []token.Token{
		region, newToken(t, "--role", "global"), newToken(t, "--role", "router"), newToken(t, "--role", "edge", "--region", "iad"),
	} {
		if r := h.join(made); !r.Changed || len(r.Warnings) > 0 {
			t.Errorf("%+v", r)
		}
	}
	edge, err := h.layout.Load(config.RoleEdge)
	must(t, err)
	if learned, err := renewal.ReadLearned(edge.Shared().TLS.Files()); len(learned.Seeds) == 0 {
		t.Errorf("the edge knows no node of its home: %v", err)
	}

	before := h.state()
	operator(t, "token", "revoke", region.Secret.ID())
	h.join(region)
	if all, err := join.JoinAll(h.enter(), h.config(token.Token{})); len(all) != 4 || err != nil {
		t.Errorf("without a token: %+v, %v", all, err)
	}
	other := region
	other.Region = "ams"
	_, err = join.Join(h.enter(), h.config(other))
	wantError(t, err, "for region ams", "firebreak leave --role region")
	operator(t, "machine", "publish", "m1", "--app", "web", "--address", "192.0.2.1", "--port", "80", "--socket",
		h.path("region.sock"))
	_, err = h.leave(join.LeaveConfig{})
	wantError(t, err, "1 machines", "--allow-shrink")
	volumes := filepath.Join(t.TempDir(), "volumes.sql")
	must(t, os.WriteFile(volumes, []byte("-- firebreak: owned by worker\nCREATE TABLE volumes (worker TEXT NOT NULL PRIMARY KEY);"), 0o600))
	operator(t, "schema", "apply", volumes, "--socket", h.path("region.sock"))
	operator(t, "exec", "INSERT INTO volumes VALUES ('h2')", "--socket", h.path("region.sock"))
	_, err = h.leave(join.LeaveConfig{Wait: time.Minute})
	wantError(t, err, "1 machines", "(1 in volumes)", "--allow-shrink")
	if diff := cmp.Diff(before, h.state()); diff != "" {
		t.Fatalf("repeated and refused commands have changed the host:\n%s", diff)
	}

	_, err = os.Stat(h.path("global/_issuer/issuer.db"))
	must(t, err)
	left, err := h.leave(join.LeaveConfig{AllowShrink: true})
	if err != nil || len(left) != 4 || left[1].Machines != 1 {
		t.Fatalf("%+v, %v", left, err)
	}
	if _, err := os.Stat(h.path("global/_issuer")); err == nil {
		t.Error("the issuing key is left")
	}
	for name := range h.state() {
		if !strings.HasSuffix(name, ".lock") {
			t.Errorf("%s is left", name)
		}
	}
	harness.AwaitCommands(t, "the fleet misses nobody", func() error {
		if r := exectest.Run(t, command("status")); r.Code != 0 || strings.Contains(r.Out, "h2") {
			return errors.New(r.String())
		}
		return nil
	})
	if r := h.join(newToken(t, "--region", "iad")); len(r.Warnings) > 0 { // its name is free, and it is not draining
		t.Errorf("a later join: %+v", r)
	}
}

func TestRevokedOrExpiredHostJoinsAgainAndKeepsFileAndData(t *testing.T) {
	first, h := newFleet(t), newHost(t, "h2")
	made := newToken(t, "--region", "iad", "--uses", "5")
	h.join(made)
	operator(t, "machine", "publish", "m1", "--app", "web", "--address", "192.0.2.1", "--port", "80", "--socket",
		h.path("region.sock"))
	file := h.read("region.toml")
	operator(t, "revoke", "iad/h2")
	_, err := join.Join(h.enter(), h.config(token.Token{Role: config.RoleRegion}))
	wantError(t, err, "a token is needed")
	if !h.join(made).Changed {
		t.Error("the revoked host has no new certificate")
	}

	// Without a certificate the unit waits, and holds its admin port.
	h.systemctl("stop", config.RoleRegion)
	must(t, os.Remove(h.layout.Files(config.RoleRegion).Cert))
	must(t, h.layout.Start(h.enter(), config.RoleRegion))
	ctx, cancel := context.WithCancel(h.enter())
	defer cancel()
	_, err = join.Wait(ctx, join.WaitConfig{
		Layout: h.layout, Role: config.RoleRegion, File: mustLoad(h), Note: func(text string) {
			if strings.Contains(text, "region.pem") && !strings.Contains(text, "does not answer") {
				cancel()
			}
		},
	})
	if wantError(t, err, "region.pem"); strings.Contains(err.Error(), "does not answer") {
		t.Errorf("the process was not asked what it waits for: %v", err)
	}
	h.join(made)

	h.systemctl("stop", config.RoleRegion)
	expire(t, first, h.layout.Files(config.RoleRegion))
	first.systemctl("stop", config.RoleRouter)
	if r := h.join(made); !r.Changed || len(r.Warnings) != 1 || !strings.Contains(r.Warnings[0], "no router") {
		t.Errorf("with an expired certificate, and the router down: %+v", r)
	}
	if h.read("region.toml") != file ||
		!strings.Contains(operator(t, "machine", "list", "--socket", h.path("region.sock")), "m1") {
		t.Error("the file has changed, or the machine is lost")
	}
}

// expire replaces a certificate by one that has expired.
func expire(t *testing.T, first *testHost, files identity.Files) {
	then := time.Now().Add(-2 * time.Minute)
	source, err := identity.Load(files)
	must(t, err)
	issuer, err := first.authority().NewIssuer(then)
	must(t, err)
	key, err := identity.NewKey()
	must(t, err)
	public, err := identity.ParsePublicKey(key.Public)
	must(t, err)
	order := identity.Order{ID: source.ID(), Host: source.Holder().Host, Key: public, TTL: time.Minute}
	chain, err := issuer.Issue(order, then)
	must(t, err)
	must(t, files.Switch(key, chain))
}

func (h *testHost) authority() *identity.Authority {
	a, err := identity.LoadAuthority(h.layout.AuthorityDir())
	must(h.t, err)
	return a
}

// A port is blocked by moving its listener elsewhere. A socket that never answers looks like a link that drops
// large packets.
func TestBlockedPortsAreNamed(t *testing.T) {
	first, h := newFleet(t), newHost(t, "h2")
	made := newToken(t, "--region", "iad")
	h.join(made)
	move := func(h *testHost, from, to string) {
		h.systemctl("stop", config.RoleRegion)
		h.edit("region.toml", `listen = "`+h.ip+from, `listen = "`+h.ip+to)
	}
	move(h, ":7401", ":7411")
	hole, err := net.Listen("tcp", h.ip+":7401")
	must(t, err)
	first.systemctl("stop", config.RoleRouter) // it forgets that it has reached the node
	first.systemctl("start", config.RoleRouter)
	first.join(token.Token{Role: config.RoleRouter})
	blocked := "small packets pass from the router at " + first.ip + ":7601"
	wantError(t, h.joinUntil(made, blocked), blocked, "MTU")
	hole.Close()
	blocked = "TCP port 7401 is blocked from the router at " + first.ip + ":7601"
	wantError(t, h.joinUntil(made, blocked), blocked)

	move(h, ":7411", ":7401")
	move(h, ":7400", ":7410")
	move(first, ":7400", ":7410")
	first.systemctl("start", config.RoleRegion)
	blocked = "UDP port 7400 is blocked between this host"
	wantError(t, h.joinUntil(made, blocked), blocked, first.ip+":7400")
}

func TestFleetOutlivesAllItsGlobalNodes(t *testing.T) {
	first, next := newFleet(t), newHost(t, "g2")
	generation := mustLoad(first).(*config.Region).Generation
	first.awaitGateway(first.ip + ":7401") // only the router will tell the region of the new global node
	first.systemctl("stop", config.RoleGlobal)
	_, err := next.init(bootstrap.Config{})
	wantError(t, err, "another CA")
	_, err = next.init(bootstrap.Config{Authority: first.layout.AuthorityDir()})
	must(t, err)
	if !first.join(newToken(t, "--role", "router")).Changed {
		t.Error("the token has not led the old router to the new global node")
	}
	// A token for the region is refused between its node's first call and its first report.
	regions := []string{"region", "list", "--node", next.ip + ":7501"}
	observe(t, generation, regions...)
	first.join(newToken(t, "--region", "iad", "--node", next.ip+":7501"))
	observe(t, generation, regions...)
	newHost(t, "h3").join(newToken(t, "--region", "iad"))
}

func TestInitRepairsTheCertificateOfItsGlobalNode(t *testing.T) {
	first := newFleet(t)
	files := first.layout.Files(config.RoleGlobal)
	for name, damage := range map[string]func(){
		"expired": func() { expire(t, first, files) },
		"lost":    func() { must(t, os.Remove(files.Cert)) },
	} {
		first.systemctl("stop", config.RoleGlobal)
		damage()
		_, err := first.init(bootstrap.Config{})
		must(t, err)
		chain, err := identity.ReadCerts(files.Cert)
		must(t, err)
		var stored struct {
			Key string `json:"issuing_key"`
		}
		out := exectest.Run(t, command("authority", "status", "--json")).Out
		must(t, json.Unmarshal([]byte(out), &stored))
		if own := identity.Fingerprint(chain[1]); own != stored.Key {
			t.Errorf("%s: its certificate is from key %s, and it has stored %s", name, own, stored.Key)
		}
	}
}

func TestOneCommandMovesAllUnitsOfTheFirstHost(t *testing.T) {
	first := newFleet(t)
	h := newHost(t, "h2")
	h.join(newToken(t, "--region", "iad"))
	first.ip = loopback.Host()
	for _, changed := range []bool{true, false} {
		results, err := join.JoinAll(first.enter(), first.config(token.Token{}))
		must(t, err)
		for _, r := range results {
			if !r.Ready || r.Changed != changed || !strings.HasPrefix(r.Address, first.ip+":") {
				t.Errorf("%+v", r)
			}
		}
	}
	harness.AwaitCommands(t, "the other host and the context follow", func() error {
		r := exectest.Run(t, command("status"))
		if learned := h.read("tls/region.learned.json"); r.Code != 0 || !strings.Contains(learned, first.ip+":7501") {
			return fmt.Errorf("%v\n%s", r, learned)
		}
		return nil
	})
}
