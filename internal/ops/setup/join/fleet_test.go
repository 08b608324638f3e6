//go:build integration

package join_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/bootstrap"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// systemctl stands in for systemd on the host in $TEST_HOST. It logs each call.
const systemctl = `#!/bin/sh
for unit; do :; done
role=${unit#firebreak-} && cd "$TEST_HOST" && echo "$*" >>calls
[ "$unit" != nginx ] || { echo nginx; exit; }
runs() { [ -e "$role/process.lock" ] && ! flock -n -s "$role/process.lock" true; }
started() { ! flock -n -s "$role.unit" true; }
case $1 in
is-active) runs && echo active && exit; if started; then echo activating; else echo inactive; fi; exit 3 ;;
stop | disable) ! started || { kill "$(cat "$role.pid")" && flock "$role.unit" true; } ;;
start | enable)
  if ! started; then
    { flock 9; timeout --foreground 10m "$TEST_PROGRAM" run --role "$role" -c "$role.toml" >>"$role.log" 2>&1 & } 9>"$role.unit"
    echo $! >"$role.pid"
  fi
  case $* in *--no-block*) exit 0 ;; esac
  # A process writes its id after it has taken the lock.
  until runs && kill -0 "$(cat "$role/process.lock")" 2>/dev/null; do started || exit; sleep 0.05; done ;;
esac
`

func newHost(t *testing.T, name string) *testHost {
	dir, err := os.MkdirTemp("", name) // t.TempDir is too long for a socket
	must(t, err)
	l, err := installation.Open(dir)
	must(t, err)
	l.Units = true
	h := &testHost{t, l, name, loopback.Host()}
	t.Cleanup(func() {
		for _, role := range config.Roles() {
			h.systemctl("stop", role)
			if log, err := os.ReadFile(h.path(string(role) + ".log")); err == nil && t.Failed() {
				t.Logf("%s %s:\n%s", name, role, log)
			}
		}
		os.RemoveAll(dir)
	})
	return h
}

// newFleet returns the first host of a fleet, with a node of region iad.
func newFleet(t *testing.T) *testHost {
	if testing.Short() {
		t.Skip("it runs processes")
	}
	need.Program(t, "flock")
	path := harness.Build(t, "cmd/firebreak")
	bin := t.TempDir()
	must(t, os.WriteFile(filepath.Join(bin, "systemctl"), []byte(systemctl), 0o700))
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	t.Setenv("TEST_PROGRAM", path)
	t.Setenv("TEST_HOST", "")
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	h := newHost(t, "h1")
	_, err := h.init(bootstrap.Config{Region: "iad"})
	must(t, err)
	return h
}

func (h *testHost) systemctl(verb string, role config.Role) {
	h.t.Helper()
	must(h.t, installation.Systemctl(h.enter(), role, verb))
}

func (h *testHost) init(cfg bootstrap.Config) (bootstrap.Result, error) {
	cfg.Layout, cfg.Fleet, cfg.Name, cfg.Address, cfg.TTL, cfg.Note = h.layout, "acme", h.name, h.ip, time.Hour, h.note
	return bootstrap.Init(h.enter(), cfg)
}

func (h *testHost) join(t token.Token) join.Result {
	h.t.Helper()
	return h.joinWith(h.config(t))
}

func (h *testHost) joinWith(cfg join.Config) join.Result {
	h.t.Helper()
	r, err := join.Join(h.enter(), cfg)
	if err != nil || !r.Ready {
		h.t.Fatalf("%s joins: %+v, %v", h.name, r, err)
	}
	return r
}

// joinUntil joins, ends the command once it says that it waits for something, and returns its error.
func (h *testHost) joinUntil(t token.Token, waitsFor string) error {
	ctx, cancel := context.WithCancel(h.enter())
	defer cancel()
	cfg := h.config(t)
	cfg.Note = func(text string) {
		if h.note(text); strings.Contains(text, waitsFor) {
			cancel()
		}
	}
	_, err := join.Join(ctx, cfg)
	return err
}

// awaitGateway waits until the host's router has a gateway in its directory. A node can be ready before
// its region's first report has arrived there.
func (h *testHost) awaitGateway(address string) {
	h.t.Helper()
	at := client.Endpoint{Address: h.ip + ":7601"}
	files := h.layout.Files(config.RoleRouter)
	c := client.Exactly(client.Settings{Node: at.Address, Cert: files.Cert, Key: files.Key, CA: files.CA}, client.DefaultTimeout)
	harness.Await(h.t, "the router knows the gateway "+address, func() error {
		return c.Ask(h.t.Context(), client.AnyRole, at, func(ctx context.Context, conn *client.Conn) error {
			s, err := conn.Router().Status(ctx, &routerv1.StatusRequest{})
			if err != nil {
				return err
			}
			for _, r := range s.GetRegions() {
				if slices.Contains(r.GetGateways(), address) {
					return nil
				}
			}
			return fmt.Errorf("its regions are %v", s.GetRegions())
		})
	})
}

// edit replaces pairs of texts in a file.
func (h *testHost) edit(name string, pairs ...string) {
	h.t.Helper()
	must(h.t, os.WriteFile(h.path(name), []byte(strings.NewReplacer(pairs...).Replace(h.read(name))), 0o600))
}

// state returns the host's configuration, keys, certificates and process ids.
func (h *testHost) state() map[string]string {
	out := map[string]string{}
	must(h.t, fs.WalkDir(os.DirFS(h.layout.Config), ".", func(name string, _ fs.DirEntry, _ error) error {
		if ext := filepath.Ext(name); ext == ".toml" || ext == ".pem" || ext == ".key" ||
			filepath.Base(name) == installation.LockFile {
			out[name] = h.read(name)
		}
		return nil
	}))
	return out
}

// run starts 'firebreak run --join' on a host without units.
func (h *testHost) run(args ...string) *exectest.Process {
	h.layout.Units = false
	p := &exectest.Process{Log: h.path("region.log")}
	must(h.t,
		p.Start(command(append([]string{"run", "--dir", h.layout.Config, "--name", h.name, "--join"}, args...)...)))
	h.t.Cleanup(p.Kill)
	return p
}

func command(args ...string) *exec.Cmd { return exec.Command(os.Getenv("TEST_PROGRAM"), args...) }

// operator runs a command once, in the context that init has made.
func operator(t *testing.T, args ...string) string {
	t.Helper()
	r := exectest.Run(t, command(args...))
	if r.Code != 0 {
		t.Fatalf("%v: %v", args, r)
	}
	return r.Out
}

func newToken(t *testing.T, args ...string) token.Token {
	t.Helper()
	made, err := token.Parse(operator(t, append([]string{"token", "create"}, args...)...))
	must(t, err)
	return made
}

// awaitStatus returns the output of status, once that exits with 0 and has some words in a row.
func awaitStatus(t *testing.T, words string) string {
	t.Helper()
	return observe(t, words, "status")
}

// observe is awaitStatus for any command that only reads.
func observe(t *testing.T, words string, args ...string) (out string) {
	t.Helper()
	harness.AwaitCommands(t, fmt.Sprintf("%s says %q", args[0], words), func() error {
		r := exectest.Run(t, command(args...))
		out = r.Out
		if r.Code != 0 || !strings.Contains(strings.Join(strings.Fields(out), " "), words) {
			return errors.New(r.String())
		}
		return nil
	})
	return out
}
