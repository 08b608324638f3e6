//go:build integration

package spot

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timescale"
	"github.com/firebreak-dev/firebreak/internal/lab/exectest"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"
	"github.com/firebreak-dev/firebreak/internal/lab/loopback"
	"github.com/firebreak-dev/firebreak/internal/lab/need"
	"github.com/firebreak-dev/firebreak/internal/lab/proxy"
)

const region = "iad"

var (
	build = sync.OnceValues(func() (string, error) {
		return gobuild.Program(context.Background(), "cmd/firebreak", "-X="+timescale.Symbol+"=30")
	})
	quickly = exectest.Poll{Within: 2 * time.Minute, Every: 100 * time.Millisecond}
	slowly  = exectest.Poll{Within: 2 * time.Minute, Every: time.Second} // for commands
)

// world is what outlives the hosts: a global node, a router, and an edge with nginx.
type world struct {
	t           *testing.T
	binary, dir string
	token       string // for the hosts
	proxy       string // the address of nginx
	proxyFile   string // which the edge writes
}

func newWorld(t *testing.T) *world {
	if _, err := proxy.Nginx.Program(); err != nil {
		need.Missing(t, "%v", err)
	}
	w := &world{t: t}
	var err error
	w.binary, err = build()
	w.must(err)
	w.dir, err = os.MkdirTemp("", "fb") // the paths of sockets must be short
	w.must(err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the files and logs of all hosts are in %s", w.dir)
			return
		}
		w.must(os.RemoveAll(w.dir))
	})
	// The shutdown hook asks systemd whether the host shuts down.
	w.must(os.WriteFile(filepath.Join(w.dir, "systemctl"), []byte("#!/bin/sh\necho stopping\n"), 0o755))

	first := filepath.Join(w.dir, "first")
	w.run("init", "--fleet", "acme", "--name", "first", "--dir", first, "--address", loopback.Host())
	w.start(first, "global")
	w.start(first, "router")
	w.token = w.await("token", "create", "--region", region, "--short-lived", "--uses", "100")
	return w
}

func (w *world) startEdge() {
	dir := filepath.Join(w.dir, "edge")
	ip := loopback.Host()
	w.run("join", w.run("token", "create", "--role", "edge", "--region", region), "--name", "edge", "--dir", dir, "--address", ip)
	w.proxy = ip + ":8080"
	templates, stop, err := proxy.StartBeside(w.t.Context(), dir, nil, map[proxy.Kind]string{proxy.Nginx: w.proxy})
	w.must(err)
	w.t.Cleanup(stop)
	t := templates[0]
	w.proxyFile = t.To
	file := filepath.Join(dir, "edge.toml")
	w.write(file, w.read(file)+fmt.Sprintf("\n[[template]]\nfrom = %q\nto = %q\ncheck = %q\nreload = %q\n", t.From, t.To, t.Check, t.Reload))
	w.start(dir, "edge")
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) read(file string) string {
	text, err := os.ReadFile(file)
	w.must(err)
	return string(text)
}

func (w *world) write(file, text string) { w.must(os.WriteFile(file, []byte(text), 0o644)) }

func (w *world) command(args ...string) *exec.Cmd {
	cmd := exec.Command(w.binary, args...)
	cmd.Env = []string{"XDG_CONFIG_HOME=" + w.dir, "XDG_STATE_HOME=" + w.dir, "PATH=" + w.dir + ":" + os.Getenv("PATH")}
	return cmd
}

// run runs a command that must succeed at once, and returns its output.
func (w *world) run(args ...string) string {
	w.t.Helper()
	r := exectest.Run(w.t, w.command(args...))
	if r.Code != 0 {
		w.t.Fatalf("%s: %v", args[0], r)
	}
	return r.Out
}

// await repeats a command until it succeeds, and returns its output.
func (w *world) await(args ...string) (out string) {
	w.t.Helper()
	slowly.Until(w.t, args[0]+" succeeds", func() error {
		r := exectest.Run(w.t, w.command(args...))
		out = r.Out
		if r.Code != 0 {
			return errors.New(r.String())
		}
		return nil
	})
	return out
}

// start runs a role of the host in dir, as its unit would.
func (w *world) start(dir, role string) *exectest.Process {
	p := &exectest.Process{Log: filepath.Join(dir, role+".log")}
	w.must(p.Start(w.command("run", "--role", role, "-c", filepath.Join(dir, role+".toml"))))
	w.t.Cleanup(p.Kill)
	return p
}
