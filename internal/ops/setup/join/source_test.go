package join_test

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

// checkSources returns why join would refuse these sources. It connects to none.
func (h *testHost) checkSources(s join.Sources, env map[string]string) error {
	cfg := h.config(token.Token{})
	cfg.Sources = s
	cfg.Sources.Getenv = func(name string) string { return env[name] }
	return join.CheckWorker(h.t.Context(), cfg)
}

func TestTwoTokensAreRefusedAndJoinNamesTheOneItCopies(t *testing.T) {
	h := bareNode(t)
	must(t, os.WriteFile(h.path("mine"), []byte("management"), 0o600))
	env := map[string]string{"CONSUL_HTTP_TOKEN": "reads", "CONSUL_HTTP_TOKEN_FILE": h.path("mine")}
	cfg := h.config(token.Token{})
	cfg.Sources = join.Sources{Consul: h.ip, Getenv: func(name string) string { return env[name] }}
	var notes []string
	cfg.Note = func(text string) { notes = append(notes, text) }
	_, err := join.JoinAll(t.Context(), cfg)
	wantError(t, err, "both $CONSUL_HTTP_TOKEN and $CONSUL_HTTP_TOKEN_FILE", "unset")

	delete(env, "CONSUL_HTTP_TOKEN_FILE")
	_, err = join.JoinAll(t.Context(), cfg)
	must(t, err)
	if want := "copied $CONSUL_HTTP_TOKEN to " + h.path("worker/consul.token"); !slices.Equal(notes, []string{want}) {
		t.Errorf("notes %q, want %q", notes, want)
	}
}

func TestAnAddressInAVariableMustBeOfThisHost(t *testing.T) {
	h := bareNode(t)
	const other = "203.0.113.77"
	for variable, c := range map[string]struct {
		auto, explicit join.Sources
		address        string
	}{
		"CONSUL_HTTP_ADDR": {join.Sources{Consul: join.Auto}, join.Sources{Consul: other}, other + ":8500"},
		"NOMAD_ADDR":       {join.Sources{Nomad: join.Auto}, join.Sources{Nomad: other}, "https://[2001:db8::77]"},
		"DOCKER_HOST": {
			join.Sources{Docker: join.Auto}, join.Sources{Docker: "tcp://" + other + ":1"}, "tcp://" + other + ":1",
		},
	} {
		env := map[string]string{variable: c.address}
		err := h.checkSources(c.auto, env)
		if wantError(t, err, "$"+variable+" is not an address of this host"); exit.Code(err) != exit.Usage {
			t.Errorf("%s: exit code %d", variable, exit.Code(err))
		}
		must(t, h.checkSources(c.explicit, env))
	}
	local := []string{"unix:///c.sock", "/c.sock", "localhost:8500", "http://" + h.ip, "::1", ":8500", "0.0.0.0:8500"}
	own, err := net.InterfaceAddrs()
	must(t, err)
	for _, a := range own {
		local = append(local, net.JoinHostPort(a.(*net.IPNet).IP.String(), "8500"))
	}
	for _, address := range local {
		env := map[string]string{"CONSUL_HTTP_ADDR": address}
		if err := h.checkSources(join.Sources{Consul: join.Auto}, env); err != nil {
			t.Errorf("%s: %v", address, err)
		}
	}
}

func TestVariablesForTLSAreSkippedForAnAddressWithoutTLS(t *testing.T) {
	h := bareNode(t)
	env := map[string]string{"CONSUL_CACERT": h.path("no.pem"), "NOMAD_CLIENT_KEY": h.path("no.key")}
	for _, address := range []string{"http://" + h.ip, "unix:///agent.sock", "/agent.sock"} {
		must(t, h.checkSources(join.Sources{Consul: address, Nomad: address}, env))
	}
	wantError(t, h.checkSources(join.Sources{Consul: "https://" + h.ip}, env), "$CONSUL_CACERT")
}

// fakeUnits gives a host a systemctl that logs its calls to the file "calls", and then runs script.
func (h *testHost) fakeUnits(script string) {
	bin := h.t.TempDir()
	text := "#!/bin/sh\necho \"$*\" >>'" + h.path("calls") + "'\n" + script
	must(h.t, os.WriteFile(filepath.Join(bin, "systemctl"), []byte(text), 0o700))
	h.t.Setenv("PATH", bin)
	h.t.Setenv("TEST_HOST", "")
	h.layout.Units = true
}

func TestJoinDisablesARoleThatHasEnded(t *testing.T) {
	for script, want := range map[string]bool{
		`[ $1 != is-active ]`:                        true,  // it ends after its start
		`[ $1 != is-active ] && [ $1 != restart ]`:   true,  // during its start
		`echo activating; [ $1 = enable ] || exit 3`: false, // systemd tries again
	} {
		h := bareNode(t)
		h.fakeUnits(script)
		_, err := h.joinSources(token.Token{}, join.Sources{Files: join.Auto}, nil)
		if calls := h.read("calls"); err == nil || strings.HasSuffix(calls, "disable firebreak-worker\n") != want {
			t.Errorf("%s: %v, after\n%s", script, err, calls)
		}
	}
}

func TestTheRoleLeavesWithoutAValidFile(t *testing.T) {
	for _, c := range []struct {
		h       *testHost
		invalid bool
	}{{bareNode(t), true}, {bareNode(t), false}, {bareHost(t), false}} {
		h, cfg := c.h, join.LeaveConfig{Role: config.RoleWorker}
		h.fakeUnits(`[ $1 != is-active ]`)
		must(t, os.MkdirAll(h.layout.SecretsDir(), 0o700))
		if c.invalid {
			must(t, os.WriteFile(h.path("worker.toml"), []byte("sokcet"), 0o600))
			_, err := h.leave(cfg)
			wantError(t, err, "--force")
			cfg.Force = true
		}
		left, err := h.leave(cfg)
		must(t, err)
		_, err = os.Stat(h.layout.SecretsDir())
		if len(left) != 1 || err == nil || !strings.Contains(h.read("calls"), "disable --now firebreak-worker") {
			t.Errorf("invalid %v: left %+v, secrets: %v, after\n%s", c.invalid, left, err, h.read("calls"))
		}
		if left, err = h.leave(cfg); len(left) != 0 || err != nil {
			t.Errorf("invalid %v: the second time: %+v, %v", c.invalid, left, err)
		}
	}
}
